import { compareTags } from './compare-tags.js';
import { luaScript } from './lua-script.js';
import { openKey, readValue } from './open-key.js';
import { saveKey } from './save-key.js';

/**
 * LEASE.GET: mode (lease, early, look), token, ms of the lease, and the arguments of compare-tags.ts. Hits are answered
 * before the functions for writing are made. Without memory no lease is granted. A replica answers with an error if it
 * has no value. A value of false is sent as nil: nothing was found.
 */
export const readScript = luaScript(
  openKey,
  readValue,
  `
if alien then return alien end
local mode, token, leaseMs = ARGV[1], ARGV[2], tonumber(ARGV[3])
`,
  compareTags(4),
  `
-- Ms until the entry is stale or gone, -1: never, 0: it is stale.
local freshMs = 0
if kind ~= '-' and (fresh == 0 or fresh > now) then
  local stop = fresh
  if ends > 0 and (stop == 0 or ends < stop) then stop = ends end
  freshMs = stop == 0 and -1 or math.max(1, stop - now)
end
local isFresh = freshMs ~= 0

if isFresh and (mode ~= 'early' or record ~= '-') then return {'hit', value, freshMs, load} end
if mode == 'look' then
  if kind == '-' then return {'miss'} end
  return {'stale', value, now - fresh, load, 0}
end
if record == 'f' then
  if kind == '-' then return {'failed', failure} end
  return {'failed', failure, value, now - fresh, load}
end
if record ~= '-' then
  if kind == '-' then return {'wait', last - now} end
  return {'stale', value, now - fresh, load, last - now}
end
`,
  saveKey,
  `
record, names, stops = 'l', {token}, {now + leaseMs}
local isGranted, refusal = save(true)
-- A replica says so: the client may be connected to what was the primary.
if kind == '-' and not isGranted and string.find(refusal.err, 'READONLY', 1, true) then return refusal end
if kind == '-' then return {'load', isGranted and token, isGranted and leaseMs or 0} end
-- A refresh before its time saves others from waiting; without a right to fill it would save nobody.
if isFresh and not isGranted then return {'hit', value, freshMs, load} end
return {'refresh', value, isFresh and 0 or now - fresh, load, isGranted and token}
`,
);
