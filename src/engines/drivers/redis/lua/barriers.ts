import { MAX_BARRIERS, TAKEOVER_MS } from '../../../../store/index.js';
import { getString } from './get-string.js';
import { luaScript } from './lua-script.js';
import { serverClock } from './server-clock.js';

/**
 * How long the key remembers that a loader has asked for the barriers. It outlives ordinary values, so that the policy
 * `volatile-ttl` evicts those first.
 */
export const ASKED_MS = 30 * 24 * 3_600_000;

/**
 * Reads and changes the key that holds the barriers of a cache. After the time at which a loader last asked for them, it
 * lists the ID, the start, the end and the prefix of each barrier. The prefix is hexadecimal, and begins with an x.
 *
 *   \0nh1 - 0 0 0 b 1764041158000\nXy3.1 1764041158002 1764041159502 x75736572\n
 *
 * The arguments are an ID, a prefix, and the duration of the barrier, which is 0 to lower it. The reply is 1 if the barrier
 * was up, followed by the time since a loader last asked. A loader passes an empty ID instead. It receives the age of the
 * oldest barrier for its prefix, or -1.
 *
 * If the key knows of no earlier loader, it may have been evicted along with a barrier. The loader then assumes one, as a
 * Nuthatch node does when it takes over keys. Its start is backdated, so that a loader keeps waiting after another eviction.
 *
 * A full server needs the barrier too, because the first deletes of an invalidation make room for loaders. Such a server
 * accepts the writes of a script once it has deleted a key. If the key was missing, the script still replies with the
 * refusal. The server may be evicting the key after each command, and reporting that loss would repeat the invalidation again and again.
 */
export const barrierScript = luaScript(
  'local key, id, prefix, ms = KEYS[1], ARGV[1], ARGV[2], tonumber(ARGV[3])',
  serverClock,
  getString,
  String.raw`
local text = getString(key) or ''
local asked = tonumber(string.match(text, '^%znh1 %- 0 0 0 b (%d+)\n')) or 0
local others, own, age, last = {}, nil, -1, 0
for name, since, stop, scope in string.gmatch(text, '\n(%S+) (%d+) (%d+) (x%x*)') do
  since, stop = tonumber(since), tonumber(stop)
  if stop > now and name == id then
    own = since
  elseif stop > now then
    others[#others + 1], last = table.concat({name, since, stop, scope}, ' ') .. '\n', math.max(last, stop)
    local length = math.min(#scope, #prefix)
    if string.sub(scope, 1, length) == string.sub(prefix, 1, length) then age = math.max(age, now - since + 1) end
  end
end
if id == '' then
  if asked == 0 then
    others[#others + 1] = table.concat({'assumed', now - ${TAKEOVER_MS}, now + ${TAKEOVER_MS}, 'x'}, ' ') .. '\n'
    age = math.max(age, ${TAKEOVER_MS} + 1)
  end
  asked = now
elseif ms > 0 then
  if not own and #others >= ${MAX_BARRIERS} then return redis.error_reply('ERR too many barriers') end
  others[#others + 1] = table.concat({id, own or now, now + ms, prefix}, ' ') .. '\n'
  last = math.max(last, now + ms)
end
local left = math.max(last, asked + ${ASKED_MS}) - now
if left > 0 then
  local new = '\0nh1 - 0 0 0 b ' .. asked .. '\n' .. table.concat(others)
  local refusal = redis.pcall('SET', key, new, 'PX', left).err
  if refusal then
    if id ~= '' and string.find(refusal, 'OOM ') then redis.call('UNLINK', key) end
    redis.call('SET', key, new, 'PX', left)
    if text == '' then return {err = refusal} end
  end
else
  redis.call('UNLINK', key)
end
if id == '' then return age end
return {own and 1 or 0, now - asked}
`,
);
