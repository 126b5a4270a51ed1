import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/**
 * DEL of one key. Returns whether there was an entry. Writers are kept, as overlapping. A missing key is deleted too,
 * so that a replica, which may not have it yet, refuses the command.
 */
export const removeScript = luaScript(
  openKey,
  saveKey,
  `
if not exists then return redis.call('UNLINK', key) end
local wasThere = kind ~= '-'
unsetEntry()
void()
if not save(true) then redis.call('UNLINK', key) end
return wasThere and 1 or 0
`,
);
