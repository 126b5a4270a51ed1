/** The scripts for the key of a tag. tag-format.ts shows its text. */

import { luaScript } from '../lua/lua-script.js';
import { serverClock } from '../lua/server-clock.js';
import { MAX_EXPIRIES } from './tag-format.js';

/** GET, for clients that would send that to a replica. */
export const readTagScript = luaScript("return redis.call('GET', KEYS[1])");

const begin = String.raw`
local HEAD = '\0nh1 - 0 0 0 c '
local key, newGeneration, neededMs = KEYS[1], ARGV[1], tonumber(ARGV[2])
`;

const readTag = String.raw`
local text = redis.call('GET', key)
local generation, expiries, times
if text then
  generation, expiries, times = string.match(text, '^%znh1 %- 0 0 0 c (%S+) %d+ (%d+)([ %d]*)\n$')
end
local left = generation and redis.call('PTTL', key) or 0
`;

/**
 * Generation of a new tag, ms for which the tag is needed; 0: for ever. Returns the text, and the server's time. The key
 * lives twice as long as needed, so that it is rarely written.
 *
 * With tracking, the server reports a write to those who have read the key before, and forgets them. So a missing key
 * is written before it is read, and read again after another write.
 */
export const openTagScript = luaScript(
  begin,
  String.raw`
local function write(text, ...)
  if neededMs == 0 then return redis.call('SET', key, text, ...) end
  return redis.call('SET', key, text, 'PX', 2 * neededMs, ...)
end
local new = HEAD .. newGeneration .. ' 0 0\n'
write(new, 'NX')
`,
  readTag,
  serverClock,
  `
-- Another program has written the key.
if not generation then text = new end
if left >= 0 and (neededMs == 0 or left < neededMs) then
  write(text)
  redis.call('EXISTS', key)
end
return {text, now}
`,
);

/**
 * The next generation, ms for which the tag is needed at least, 'delete' or 'expire'. Returns the text.
 *
 * The key is deleted before it is written. A server that is full refuses only the first write of a script, and never
 * refuses a delete. So the tag changes even then, which also keeps loads in flight from being stored.
 */
export const changeTagScript = luaScript(
  begin,
  readTag,
  "redis.call('UNLINK', key)",
  serverClock,
  String.raw`
if ARGV[3] == 'expire' and generation then
  expiries, times = expiries + 1, times .. ' ' .. now
  if expiries > ${MAX_EXPIRIES} then times = string.match(times, '^ %d+(.*)$') end
else
  generation, expiries, times, left = newGeneration, 0, '', 0
end
text = HEAD .. generation .. ' ' .. now .. ' ' .. expiries .. times .. '\n'
if left < 0 then
  redis.call('SET', key, text)
else
  redis.call('SET', key, text, 'PX', math.max(left, neededMs))
end
return text
`,
);
