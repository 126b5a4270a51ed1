/**
 * The first part of every script: reads the key.
 *
 * Everything about a key is in the key itself, so other clients' commands (DEL, SET, FLUSHALL, RENAME) affect its
 * leases as well. A value without header was stored by SET, and is fresh until it expires.
 *
 *   \0nh1 v 1764041158000 42\n{"name":"Ada"}                         a value, fresh until then; loaded in 42 ms
 *   \0nh1 a 1764041158000 42\n                                       records that nothing was found
 *   \0nh1 v 1764041158000 42 0 l TOKEN 1764041162000\n{"name":...    is being refreshed, under a lease until then
 *   \0nh1 - 0 0 0 l TOKEN 1764041162000\n                            no entry; is being loaded
 *   \0nh1 - 0 0 0 f 16 1764041162000\ndatabase is down               the load failed: 16 bytes of error, until then
 *   \0nh1 - 0 0 0 w TOKEN 1764041162000\n                            a write is under way
 *   \0nh1 - 0 0 0 c TOKEN 1764041162000 TOKEN 1764041163000\n        writes overlap, or the key changed: no fill
 *         |   | | |
 *         |   | | end of the entry; 0: when the key expires. A lease can keep the key longer (save-key.ts)
 *         |   | ms of the load
 *         |   fresh until; 0: until it expires
 *         kind of entry
 *
 * A value with tags has a tag header before all this: drivers/redis/tags/tag-format.ts.
 *
 * Locals for the next parts: now (the server's clock, ms), exists, kind, fresh, load, ends (end of the entry, 0:
 * never), hasOwnLifetime (`ends` is when the key expires), value (after `readValue`; false if there is none), tags (the
 * tag header, or ''), record (its letter, or -), names and stops (tokens and their ends), last (the last of these),
 * failure (text of the error), alien (the error for a key that is no string).
 *
 * Cost: one read of the first HEAD_BYTES, and one of the lifetime. Expired parts are ignored, and removed by the next
 * write.
 */

import { serverClock } from './server-clock.js';

export const openKey = String.raw`
local MAGIC = '\0nh1 '
-- More than the longest header: 64 writers, or an error of 1,024 chars.
local HEAD_BYTES = 4096
local key = KEYS[1]
${serverClock}

local text = redis.pcall('GETRANGE', key, 0, HEAD_BYTES - 1)
local alien = type(text) == 'table' and text
if alien then text = '' end
local exists = alien or text ~= '' or redis.call('EXISTS', key) == 1

local tags, tagsBytes = '', 0
if string.find(text, '^%znh1 %- 0 0 0 c %[') then
  local line = '^%znh1 %- 0 0 0 c ([^\n]+)\n()'
  local found, stop = string.match(text, line)
  -- Many tags are longer than the first read.
  if not found then found, stop = string.match(redis.call('GET', key), line) end
  if found then
    tags, tagsBytes = found, stop - 1
    text = redis.call('GETRANGE', key, tagsBytes, tagsBytes + HEAD_BYTES - 1)
  end
end

local kind, fresh, load, gone, record, words, at = '-', 0, 0, 0, '-', '', 1
if exists then
  kind = 'v'
  local k, f, l, rest, behind = string.match(text, '^%znh1 ([-va]) (%d+) (%d+)([^\n]*)\n()')
  local g, r, w = '0', '-', ''
  if k and rest ~= '' then g, r, w = string.match(rest, '^ (%d+) ([lfwc]) (.+)$') end
  if k and g then
    kind, fresh, load, gone, record, words, at = k, tonumber(f), tonumber(l), tonumber(g), r, w, behind
  end
end

local ends, hasOwnLifetime = gone, gone == 0
if kind ~= '-' then
  local left = redis.call('PTTL', key)
  if left >= 0 and (gone == 0 or now + left < gone) then ends = now + left end
  -- Redis keeps a key during the millisecond in which it expires. A value without a stale window would look stale then.
  if ends > 0 and ends <= now then kind, fresh, load, ends = '-', 0, 0, 0 end
end

local names, stops, last, failure
if record ~= '-' then
  names, stops, last = {}, {}, 0
  for name, stop in string.gmatch(words, '(%S+) (%d+)') do
    stop = tonumber(stop)
    if record == 'f' then
      failure = string.sub(text, at, at + name - 1)
      at = at + name
    end
    if stop > now then
      names[#names + 1], stops[#stops + 1] = name, stop
      if stop > last then last = stop end
    end
  end
  if #names == 0 then record = '-' end
end

local value = false
`;

export const readValue = `
if kind == 'v' and not value and not alien then
  if #text < HEAD_BYTES then value = string.sub(text, at) else value = redis.call('GETRANGE', key, tagsBytes + at - 1, -1) end
end
`;
