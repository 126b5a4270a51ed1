import { SHARED_PERIODS } from '../../../../store/index.js';
import { compareTags } from './apply-tag-changes.js';
import { entryIdentity } from './fill-stale.js';
import { checkValue, serverHistory, stampToken } from './history.js';
import { luaScript } from './lua-script.js';
import { openKey, readValue } from './open-key.js';
import { saveKey } from './save-key.js';

const HOLDER_MODULUS = 1_000_000_007;

/** Computes the hash of a token that the script includes in a `wait` reply. */
export function holderOf(token: string): number {
  let holder = 0;
  for (let i = 0; i < token.length; i++) holder = ((holder * 31 + token.charCodeAt(i)) % HOLDER_MODULUS) + 1;
  return holder;
}

/**
 * The equivalent of LEASE.GET. The arguments are the `ReadMode`, the token, the duration of the load
 * lease, and the arguments of apply-tag-changes.ts and history.ts. For a `SharedLease`, the mode is the number of milliseconds after
 * which the load lease is shared. A reader that shares a load lease receives the token `FIRST/OWN`: the first part
 * identifies the load lease, and the second records when this reader's load began.
 *
 * On a hit, the script returns before it defines the functions for writing, which saves time. A server that is out of
 * memory grants no load lease. A replica that has no value replies with an error. If the entry records that the loader
 * found nothing, `value` is false, which Redis sends as nil. A `load` reply ends with the server's time in microseconds,
 * if scripts may read it. A `refresh` reply for a stale entry ends with the proof that fill-stale.ts needs.
 */
export const readScript = luaScript(
  openKey,
  readValue,
  `
if alien then return alien end
local mode, token, leaseMs = ARGV[1], ARGV[2], tonumber(ARGV[3])
if #ARGV > 4 and tags == '' and kind ~= '-' then return redis.error_reply('UNTAGGED The value has no tags.') end
`,
  compareTags(4),
  serverHistory,
  checkValue("mode ~= 'look'"),
  `
-- The time until the entry becomes stale or expires. It is -1 for never, and 0 if the entry is already stale.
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
if record ~= '-' and last > now then
  -- A hash of the token that readers wait for, without the time that a renewal changes.
  local holder, name = 0, string.match(names[1], '^[^+]*')
  for i = 1, #name do holder = (holder * 31 + string.byte(name, i)) % ${HOLDER_MODULUS} + 1 end
  if kind == '-' then return {'wait', last - now, false, holder} end
  return {'stale', value, now - fresh, load, last - now, false, holder}
end
`,
  stampToken,
  String.raw`
local shareMs = tonumber(mode)
local nowUs = not clock.err and clock[1] * 1000000 + clock[2] or nil
-- The usual miss writes what save-key.ts would, without defining its functions. If that fails, the code below says why.
if not exists and not shareMs then
  local stop = tostring(now + leaseMs)
  if not redis.pcall('SET', key, MAGIC .. '- 0 0 0 l ' .. token .. ' ' .. stop .. '\n', 'PXAT', stop).err then
    redis.pcall('EXISTS', key)
    return {'load', stamped(token), leaseMs, nowUs}
  end
end
`,
  saveKey,
  `
if record == 'l' then
  if not shareMs or now - last >= ${SHARED_PERIODS} * shareMs then
    await(token, now + (shareMs or leaseMs))
  else
    await(awaitedIn(names[1]) or idOf(names[1]), last)
  end
  token, stops[1] = idOf(names[1]) .. '/' .. token, math.max(stops[1], now + leaseMs)
else
  record, names, stops = 'l', {shareMs and token .. '+' .. (now + shareMs) or token}, {now + leaseMs}
end
local isGranted, refusal = save(true)
-- The READONLY error is passed on, because the client may still be connected to a former primary.
if kind == '-' and not isGranted and string.find(refusal.err, 'READONLY', 1, true) then return refusal end
if kind == '-' then return {'load', isGranted and stamped(token), isGranted and leaseMs or 0, nowUs} end
-- An early refresh is pointless if its result cannot be stored.
if isFresh and not isGranted then return {'hit', value, freshMs, load} end
local proof = isGranted and not isFresh and now .. ' ' .. ${entryIdentity} or nil
return {'refresh', value, isFresh and 0 or now - fresh, load, isGranted and stamped(token), proof}
`,
);
