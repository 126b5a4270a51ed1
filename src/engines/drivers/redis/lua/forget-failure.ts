import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/** Removes the error of a failed load from a key, if that error is the argument. */
export const forgetFailureScript = luaScript(
  openKey,
  saveKey,
  `
if record ~= 'f' or failure ~= ARGV[1] then return 0 end
void()
if not save(true) then redis.call('UNLINK', key) end
return 1
`,
);
