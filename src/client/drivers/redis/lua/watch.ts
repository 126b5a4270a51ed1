import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';

/** Returns the rest of the key's leases in ms; 0 if no client loads or writes it. */
export const watchScript = luaScript(
  openKey,
  `
if record == '-' or record == 'f' then return 0 end
return last - now
`,
);
