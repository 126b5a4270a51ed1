/**
 * On Redis, the mark of a key is the key of its tag, or that of its site (keys/key-tags.pure.ts). Deleting a tag also leaves its key
 * behind, but only for `DELETED_TAG_MS`, so a mark is made to live longer than that.
 */
import { type LuaScript, luaScript } from './lua-script.js';

/** The lifetime of the key of a short-lived tag after its delete. Processes rely on each other for it, so it can never change. */
export const DELETED_TAG_MS = 60_000;

/** The arguments are the replies to PTTL, which are -1 without a TTL and -2 without a key. */
export function isMarked(ownMs: number, siteMs: number): boolean {
  return ownMs === -1 || ownMs > DELETED_TAG_MS || siteMs !== -2;
}

export const lifetimeScript = luaScript(`return redis.call('PTTL', KEYS[1])`);

const reporting = new Map<LuaScript, LuaScript>();

/**
 * Extends a script that returns a number. It then takes the names of the two marks before its own arguments, and returns a list
 * of that number and their lifetimes. The names are not declared as keys, because a cluster would refuse a site in another slot.
 * A lifetime is nil if its key is on another node, or may not be read.
 */
export function reportingMarks(script: LuaScript): LuaScript {
  const known = reporting.get(script);
  if (known !== undefined) return known;
  const extended = luaScript(
    'local result = (function(ARGV)',
    script.source,
    `
end)({unpack(ARGV, 3)})
if type(result) ~= 'number' then return result end
local own, site = redis.pcall('PTTL', ARGV[1]), redis.pcall('PTTL', ARGV[2])
return {result, type(own) == 'number' and own, type(site) == 'number' and site}
`,
  );
  reporting.set(script, extended);
  return extended;
}
