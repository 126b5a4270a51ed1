import { compareTags } from './apply-tag-changes.js';
import { checkValue, serverHistory } from './history.js';
import { luaScript } from './lua-script.js';
import { openKey, readValue } from './open-key.js';
import { saveKey } from './save-key.js';

/**
 * The client passes this placeholder instead of a tag header if it has not yet read the states of the tags. The states
 * are needed only if the counter turns out to be new.
 */
export const UNOPENED_TAGS = 'UNOPENED';

/**
 * The equivalent of LEASE.INCR. It voids the load leases on the key. The arguments are:
 *
 *   1     The amount to add.
 *   2, 3  The TTL and tag header of a new counter. With UNOPENED_TAGS, a missing counter yields an error of that name.
 *   4     1 if the cache does not serialize integers as decimal digits. This applies to values with a load duration.
 *   5, 6  One such value and the integer that it represents, or empty strings if none is known.
 *   7...  The arguments of apply-tag-changes.ts and history.ts.
 */
export const incrementScript = luaScript(
  openKey,
  readValue,
  saveKey,
  compareTags(7),
  serverHistory,
  checkValue('false'),
  `
if alien then return alien end
local isNew = kind ~= 'v' or (fresh > 0 and fresh <= now)
local count = 0
if isNew then
  if ARGV[3] == '${UNOPENED_TAGS}' then return redis.error_reply('${UNOPENED_TAGS} tags') end
elseif ARGV[4] == '1' and load > 0 then
  count = value == ARGV[5] and tonumber(ARGV[6])
else
  count = (value == '0' or string.find(value, '^%-?[1-9]%d*$')) and tonumber(value)
end
local sum = count and count + tonumber(ARGV[1])
if not sum or math.max(math.abs(count), math.abs(sum)) > ${Number.MAX_SAFE_INTEGER} then
  return redis.error_reply('ERR value is not an integer or out of range')
end
void()
if isNew then
  setEntry('', ARGV[2], 0, 0, '0', ARGV[3])
elseif ends == 0 then
  ends, hasOwnLifetime = now + tonumber(ARGV[2]), false
end
-- Without the duration of its load, a counter is not refreshed early, which would discard the increments.
value, load = string.format('%.0f', sum), 0
save()
return sum
`,
);
