import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';

/** Returns how many milliseconds are left of the load leases on a key, or 0 if no client is loading or writing it. */
export const watchScript = luaScript(
  openKey,
  `
if record == '-' or record == 'f' then return 0 end
return last - now
`,
);
