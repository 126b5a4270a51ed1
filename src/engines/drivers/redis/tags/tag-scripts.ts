/** The Lua scripts for the key of a tag. tag-format.ts describes the content of that key. */

import { getString } from '../lua/get-string.js';
import { serverHistory } from '../lua/history.js';
import { luaScript } from '../lua/lua-script.js';
import { serverClock } from '../lua/server-clock.js';
import { MAX_EXPIRIES } from './tag-format.js';

/** Wraps GET in a script, for clients that would send a plain GET to a replica. If asked to, it also returns the ID of the history. */
export const readTagScript = luaScript(
  getString,
  serverHistory,
  'return currentId() and {getString(KEYS[1]), currentId()} or getString(KEYS[1])',
);

const begin = String.raw`
local HEAD = '\0nh1 - 0 0 0 c '
local key, newGeneration, neededMs = KEYS[1], ARGV[1], tonumber(ARGV[2])
local text, generation, expiries, times, left
`;

const parseTag = String.raw`
if text then
  generation, expiries, times = string.match(text, '^%znh1 %- 0 0 0 c (%S+) %d+ (%d+)([ %d]*)\n$')
end
left = generation and redis.call('PTTL', key) or 0
`;

/**
 * Ensures that the key of a tag exists, and returns its content, the server's time and the ID of its history. The first argument is the
 * generation to use if the tag is new. The second is how long the key must live, where 0 means forever. The key's TTL
 * is set to twice that time, so that the TTL rarely has to be extended.
 *
 * The third argument is 'known' if the key should exist. If it has been lost, for example to `FLUSHALL`, its creation is then
 * recorded as a change. Otherwise, no process could tell when the key was lost, and each would discard its next load.
 *
 * With CLIENT TRACKING, the server reports a write to the clients that have read the key, and then stops tracking the
 * key for those clients. The script therefore creates a missing key before reading it, and reads the key again after
 * any other write.
 */
export const openTagScript = luaScript(
  begin,
  String.raw`
local function write(text, ...)
  if neededMs == 0 then return redis.call('SET', key, text, ...) end
  return redis.call('SET', key, text, 'PX', 2 * neededMs, ...)
end
local new = HEAD .. newGeneration .. ' 0 0\n'
local isNew = write(new, 'NX')
text = redis.call('GET', key)
`,
  parseTag,
  serverClock,
  serverHistory,
  String.raw`
-- If the key cannot be parsed, another program has written it.
if not generation then text = new end
local wasLost = isNew and ARGV[3] == 'known'
if wasLost then text = HEAD .. newGeneration .. ' ' .. now .. ' 0\n' end
if wasLost or (left >= 0 and (neededMs == 0 or left < neededMs)) then
  write(text)
  redis.call('EXISTS', key)
end
return {text, now, currentId() or nil}
`,
);

/**
 * The LFU counter of a key that has been used about 30 times. With the server's default settings, it decays to that of a
 * new key within three minutes. A higher one would let the keys of deleted tags displace new values for longer.
 */
const CHANGED_TAG_FREQUENCY = 8;

/**
 * Deletes or expires a tag. The arguments are the next generation, the minimum TTL, either 'delete' or 'expire', and 'lfu'
 * if the server may evict by LFU. An LFU policy evicts new keys first, but loads in flight must still find the tag's key,
 * so the script raises the key's LFU counter. It returns the new content of the key, followed by 1 if the counter is now
 * high enough. That number is 0 if the server has another policy or denies one of the commands. Each connection checks for
 * LFU once in this way, and a server with another policy counts that check in `INFO errorstats`.
 *
 * The script first empties the key, and deletes it if that is refused, so that the tag changes even if the server is out of
 * memory. Such a server refuses a write only if it is the script's first write, and it never refuses a delete. The script
 * does not always delete the key, because it could not write the key again while its slot is being migrated. Changing the
 * tag also prevents loads in flight from storing their values, so it replaces whatever another program has stored in the key.
 *
 * Except under LFU, a delete does not read the key. That would make a server that tracks all reads report this very change
 * to the client.
 */
export const changeTagScript = luaScript(
  begin,
  getString,
  "if ARGV[3] == 'expire' then",
  'text = getString(key)',
  parseTag,
  'end',
  "if redis.pcall('SET', key, '', 'PX', neededMs).err then redis.call('UNLINK', key) end",
  serverClock,
  String.raw`
if generation then
  expiries, times = expiries + 1, times .. ' ' .. now
  if expiries > ${MAX_EXPIRIES} then times = string.match(times, '^ %d+(.*)$') end
else
  generation, expiries, times, left = newGeneration, 0, '', 0
  if not clock.err then generation = generation .. '~' .. clock[2] % 1000 end
end
text = HEAD .. generation .. ' ' .. now .. ' ' .. expiries .. times .. '\n'
if left < 0 then
  redis.call('SET', key, text)
else
  redis.call('SET', key, text, 'PX', math.max(left, neededMs))
end
local frequency = ARGV[4] == 'lfu' and redis.pcall('OBJECT', 'FREQ', key)
local isLfu = type(frequency) == 'number'
if isLfu and frequency < ${CHANGED_TAG_FREQUENCY} then
  local dump, ttlMs = redis.pcall('DUMP', key), left < 0 and 0 or math.max(left, neededMs)
  isLfu = type(dump) == 'string' and
    not redis.pcall('RESTORE', key, ttlMs, dump, 'REPLACE', 'FREQ', ${CHANGED_TAG_FREQUENCY}).err
end
return {text, isLfu and 1 or 0}
`,
);
