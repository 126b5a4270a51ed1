import { checkLease } from './history.js';
import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/**
 * The equivalent of LEASE.FAIL. It returns 0 if the token is no longer valid. If the server has no memory left for the
 * error, the load lease is released anyway, and a stale value is deleted. A load lease that several readers have stays
 * valid. If others are waiting for this reader, their wait ends, and the next reader takes its place.
 *
 * The arguments are the token, the error (or an empty string), and how long the error is reported to other readers.
 */
export const failScript = luaScript(
  openKey,
  checkLease,
  saveKey,
  `
local i = holderOf(ARGV[1])
if i == 0 then return 0 end
local isShared = awaitedIn(names[i])
if isShared and not isAwaited(names[i], ARGV[1]) then return 1 end
local errorMs = tonumber(ARGV[3])
local isGood = record ~= 'c'
if record == 'l' and ARGV[2] ~= '' and errorMs > 0 then
  record, failure, names, stops = 'f', ARGV[2], {#ARGV[2]}, {now + errorMs}
elseif isShared then
  await(ARGV[1], 0)
else
  drop(i)
end
local isFresh = kind ~= '-' and (fresh == 0 or fresh > now)
if not save(true) and not isFresh then redis.call('UNLINK', key) end
return isGood and 1 or 0
`,
);
