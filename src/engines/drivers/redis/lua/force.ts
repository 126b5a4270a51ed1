import { checkLease, serverHistory, stampToken } from './history.js';
import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/**
 * The equivalent of LEASE.FORCE. It returns 'load' and the token if it has granted the load lease, whose name then ends with the time
 * until which the entry was fresh. Otherwise, it behaves like mark-stale.ts, and returns 0.
 *
 * The arguments are the token and the duration of the load lease.
 */
export const forceScript = luaScript(
  openKey,
  serverHistory,
  stampToken,
  saveKey,
  `
if alien then return alien end
if not exists then return redis.call('UNLINK', key) end
local isFresh = kind ~= '-' and (fresh == 0 or fresh > now)
void()
local isGranted = isFresh and record == '-'
if isGranted then record, names, stops = 'l', {ARGV[1] .. '/' .. fresh}, {now + tonumber(ARGV[2])} end
if isFresh then fresh = now end
if save(true) then return isGranted and {'load', stamped(ARGV[1])} or 0 end
redis.call('UNLINK', key)
return 0
`,
);

/**
 * The equivalent of LEASE.RESTORE, whose argument is the token. It leaves the tag header alone, so a tag that has changed
 * in the meantime still invalidates the value.
 */
export const restoreScript = luaScript(
  openKey,
  checkLease,
  saveKey,
  `
local i = holderOf(ARGV[1])
local freshUntil = i > 0 and kind ~= '-' and tonumber(string.match(names[i], '/(%d+)$'))
if not freshUntil then return 0 end
fresh = freshUntil
drop(i)
return save(true) and 1 or 0
`,
);
