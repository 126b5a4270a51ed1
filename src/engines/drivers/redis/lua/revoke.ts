import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/** The equivalent of LEASE.FAIL with the token `*`. It returns 1 if it has ended the lease of a load. */
export const revokeScript = luaScript(
  openKey,
  saveKey,
  `
if record ~= 'l' then return 0 end
void()
return save(true) and 1 or 0
`,
);
