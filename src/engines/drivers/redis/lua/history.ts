/**
 * The parts of a script that compare stamps with the server's history (see ../history/history.ts). They use the last argument:
 *
 *   @STAMP               The client knows the history.
 *   @? or @?STAMP        The script has to ask the server. The stamp is for services that refuse INFO in scripts.
 *   @ or no argument     Nothing is checked.
 *
 * A script cannot judge a stamp that differs, because the key may have moved here from another server. It then replies with the error
 * `HISTORY PRESENT,FOUND,AGE`, and the client calls it again with ` PRESENT,FOUND VERDICT` appended to that argument.
 */
import { luaScript } from './lua-script.js';
import { serverClock } from './server-clock.js';

/** The digits of each part of a stamp. */
export const ID_DIGITS = 8;
export const STAMP_DIGITS = 2 * ID_DIGITS;
/**
 * The load duration in a header is at least this share of the period in which the value is fresh (see
 * client/freshness/early-refresh.pure.ts). That limits the age of a value.
 */
export const FRESH_PER_LOAD = 40;
/** The time of a promotion is kept for longer than ordinary values live. */
const NOTICE_MS = 30 * 24 * 3_600_000;

export const serverHistory = `
local given, judged, verdict = string.match(ARGV[#ARGV] or '', '^@(%S*) ?(%S*) ?(%S*)')

local function askForId(section, field)
  local info = redis.pcall('INFO', section)
  local hex = type(info) == 'string' and string.match(info, field .. ':(%x%x%x%x%x%x%x%x)')
  return hex and string.format('%0${ID_DIGITS}d', tonumber(hex, 16) % ${10 ** ID_DIGITS})
end

-- Returns the first part of the present stamp, or false if nothing is checked.
local function currentId()
  if given and string.sub(given, 1, 1) == '?' then
    given = askForId('replication', 'master_replid') or string.sub(given, 2)
  end
  return given and given ~= '' and string.sub(given, 1, ${ID_DIGITS}) or false
end

local function currentStamp()
  if currentId() == given then
    local run = askForId('server', 'run_id')
    given = run and given .. run or ''
  end
  return given ~= '' and given
end

-- Returns -1 if something with this stamp is valid, the time for which it has been stale, or the error that asks the client.
local function judge(found, highestAgeMs)
  local id = currentId()
  if not id or id == string.sub(found, 1, ${ID_DIGITS}) or not currentStamp() then return -1 end
  local doubt = given .. ',' .. found
  if judged == doubt then return tonumber(verdict) end
  return redis.error_reply('HISTORY ' .. doubt .. ',' .. highestAgeMs)
end
`;

/** Defines the function that adds the stamp to the token of a new load lease. It requires `serverHistory`. */
export const stampToken = `
local function stamped(token) return currentStamp() and given .. '@' .. token or token end
`;

/**
 * Makes a loaded value from an earlier history stale, and voids the load that came back with it. A value that has only moved gets
 * the stamp of this server. This requires open-key.ts and `serverHistory`.
 *
 * A value without a stamp may have been loaded or set. It is checked only if the Lua expression `canLoad` is true, so
 * that nothing is lost that cannot be rebuilt.
 */
export const checkValue = (canLoad: string): string => String.raw`
if kind ~= '-' and stamp ~= '' and (stamp or (${canLoad} and load > 0 and fresh > now)) then
  local staleMs = judge(stamp or '', ${FRESH_PER_LOAD} * load - (fresh - now))
  if type(staleMs) == 'table' then return staleMs end
  if staleMs >= 0 then
    if fresh == 0 or fresh > now - staleMs then fresh = math.max(1, now - staleMs) end
    if record == 'l' or record == 'f' then record, names, stops = '-', {}, {} end
    stamp = given
  elseif stamp and judged == (given or '') .. ',' .. stamp then
    local start = tagsBytes + string.find(text, '@' .. stamp .. '\n', 1, true)
    local all = redis.call('GET', key)
    stamp = given
    redis.pcall('SET', key, string.sub(all, 1, start) .. stamp .. string.sub(all, start + #stamp + 1), 'KEEPTTL')
    redis.pcall('EXISTS', key)
  end
end
`;

/**
 * Moves the stamp from the token in the first argument to the local variable `leaseStamp`, and asks for a verdict if it differs.
 * This requires open-key.ts. The client calls the script again only if the load lease is valid.
 */
export const checkLease = `
${serverHistory}
local leaseStamp, bareToken = string.match(ARGV[1], '^(%d+)@(.*)')
if leaseStamp then
  ARGV[1] = bareToken
  local doubt = record ~= '-' and judge(leaseStamp, 0)
  if type(doubt) == 'table' then return doubt end
end
`;

/** Returns INFO, or an empty string if it is denied. The key only selects the server. */
export const infoScript = luaScript(`
local info = redis.pcall('INFO')
return type(info) == 'string' and info or ''
`);

/** Stores the present time in a key that does not exist yet, and returns how long ago that first happened. */
export const firstNoticeScript = luaScript(
  'local key = KEYS[1]',
  serverClock,
  String.raw`
local first = string.match(redis.call('GET', key) or '', '^%znh1 %- 0 0 0 h (%d+)\n')
if first then return math.max(0, now - first) end
redis.pcall('SET', key, '\0nh1 - 0 0 0 h ' .. now .. '\n', 'PX', ${NOTICE_MS})
return 0
`,
);
