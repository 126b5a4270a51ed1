import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

const markStale = `
if alien then return alien end
if not exists then return redis.call('UNLINK', key) end
local isThere = kind ~= '-'
if isThere and (fresh == 0 or fresh > now) then fresh = now end
void()
if not save(true) then redis.call('UNLINK', key) end
return isThere and 1 or 0
`;

/**
 * The equivalent of LEASE.EXPIRE for one key. It returns 1 if there was an entry. If the server has no memory left for
 * the header, the key is deleted instead. The script calls UNLINK even for a missing key, so that the script always
 * fails on a replica.
 */
export const markStaleScript = luaScript(openKey, saveKey, markStale);

/** Like `markStaleScript`, but it leaves alone what no loader has stored. */
export const markLoadedStaleScript = luaScript(
  openKey,
  "if kind ~= '-' and (stamp == '' or load == 0) then return 0 end",
  saveKey,
  markStale,
);
