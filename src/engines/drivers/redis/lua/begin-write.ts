import { serverHistory, stampToken } from './history.js';
import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/**
 * The equivalent of LEASE.GET WRITE. It deletes the key even if no load lease can be granted.
 *
 * The arguments are the token, the duration of the load lease, and the maximum number of concurrent writers.
 */
export const beginWriteScript = luaScript(
  openKey,
  serverHistory,
  stampToken,
  saveKey,
  `
local token, leaseMs = ARGV[1], tonumber(ARGV[2])
unsetEntry()
void()
local isGranted = #names < tonumber(ARGV[3])
if isGranted then
  names[#names + 1] = token
  stops[#stops + 1] = now + leaseMs
  if record == '-' then record = 'w' end
end
if not save(true) then
  redis.call('UNLINK', key)
  isGranted = false
end
return {'load', isGranted and stamped(token), isGranted and leaseMs or 0}
`,
);
