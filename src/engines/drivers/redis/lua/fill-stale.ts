import { luaScript } from './lua-script.js';
import { openKey, readValue } from './open-key.js';
import { saveKey } from './save-key.js';

/**
 * A Lua expression that identifies a stale entry. Another expiry does not change it. An entry that is stored later would have to
 * become stale in the same millisecond, and have the same bytes. It requires `readValue`.
 */
export const entryIdentity =
  "fresh .. ':' .. (redis.sha1hex and redis.sha1hex(value or '') or #(value or ''))";

/**
 * Replaces a stale entry with another stale one, if it is still the entry that a load began with (see ../outdated-loads.ts).
 * The lease record stays as it is. It returns 1 if it has stored the value.
 *
 * The first argument is the server's time at the start of the load, a space, and the `entryIdentity`. The others are those of fill.ts.
 */
export const fillStaleScript = luaScript(
  openKey,
  readValue,
  saveKey,
  `
local began, identity = string.match(ARGV[1], '^(%d+) (.*)')
if alien or kind == '-' or identity ~= ${entryIdentity} then return 0 end
local staleAt = math.min(now, math.max(fresh, tonumber(began)))
local endsAt = ARGV[3] == '0' and 0 or staleAt + ARGV[3] - ARGV[4]
if endsAt > 0 and endsAt <= now then return 0 end
setEntry(ARGV[2], 0, 0, ARGV[5], ARGV[6], ARGV[7], stamp)
fresh, ends = staleAt, endsAt
return save(true) and 1 or 0
`,
);
