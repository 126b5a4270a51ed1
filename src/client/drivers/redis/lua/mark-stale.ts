import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/**
 * LEASE.EXPIRE of one key. Returns whether there was an entry. Without memory for the header the key is deleted. A
 * missing key is deleted too, so that a replica refuses the command.
 */
export const markStaleScript = luaScript(
  openKey,
  saveKey,
  `
if alien then return alien end
if not exists then return redis.call('UNLINK', key) end
local isThere = kind ~= '-'
if isThere and (fresh == 0 or fresh > now) then fresh = now end
void()
if not save(true) then redis.call('UNLINK', key) end
return isThere and 1 or 0
`,
);
