import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';

/** Returns the milliseconds until the load leases on a key expire, or 0 if no client is loading or writing the key. */
export const watchScript = luaScript(
  openKey,
  `
if record == '-' or record == 'f' then return 0 end
return last - now
`,
);
