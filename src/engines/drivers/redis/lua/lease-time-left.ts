import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';

/** Returns how many milliseconds readers still have to wait for the load leases on a key, or 0 if it has none. */
export const watchScript = luaScript(
  openKey,
  `
if record == '-' or record == 'f' then return 0 end
return math.max(0, last - now)
`,
);
