import { checkLease } from './history.js';
import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/**
 * Most deletes find nothing, or a value with neither tags nor a lease record. They need no clock, and only the start of
 * the header.
 */
const removePlainValue = String.raw`
local head = redis.pcall('GETRANGE', KEYS[1], '0', '63')
if head == '' or (type(head) == 'string' and string.find(head, '^%znh1 [va] %d+ %d+ ?0? ?l? ?@?%d*\n')) then
  local key = KEYS[1]
  -- As in open-key.ts, an entry is gone in the millisecond in which it expires.
  local hasExpired = redis.call('PTTL', key) == 0
  local count = redis.call('UNLINK', key)
  if count == 1 then redis.pcall('EXISTS', key) end
  return hasExpired and 0 or count
end
`;

const remove = `
if not exists then return redis.call('UNLINK', key) end
local wasThere = kind ~= '-'
unsetEntry()
void()
if not save(true) then redis.call('UNLINK', key) end
return wasThere and 1 or 0
`;

/**
 * Deletes one key, and returns 1 if there was an entry. Write-throughs that are in progress stay in the lease record,
 * but their fills will be refused. The script calls UNLINK even for a missing key, so that the script always fails on a
 * replica. This matters because a replica may not have received the key yet.
 */
export const removeScript = luaScript(removePlainValue, openKey, saveKey, remove);

/** The equivalent of LEASE.DEL, whose argument is the token. */
export const removeIfLeasedScript = luaScript(
  openKey,
  checkLease,
  saveKey,
  `
if record == 'c' or holderOf(ARGV[1]) == 0 then return 0 end
`,
  remove,
);
