import { checkLease } from './history.js';
import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/** The equivalent of LEASE.RENEW. It takes the token and the new duration, and returns 0 if the token is not valid. */
export const renewScript = luaScript(
  openKey,
  checkLease,
  saveKey,
  `
local i = holderOf(ARGV[1])
if i == 0 then return 0 end
local stop = now + tonumber(ARGV[2])
if isAwaited(names[i], ARGV[1]) then await(ARGV[1], stop) end
stops[i] = awaitedIn(names[i]) and math.max(stops[i], stop) or stop
save()
return record ~= 'c' and 1 or 0
`,
);
