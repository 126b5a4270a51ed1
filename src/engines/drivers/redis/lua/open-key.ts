/**
 * The first part of every script for a cache key. It reads the key and parses its header.
 *
 * All state of a key is stored in the key itself, so commands from other clients (DEL, SET, FLUSHALL, RENAME) affect
 * its load leases as well. A value without a header was stored by SET, and is fresh until it expires.
 *
 *   \0nh1 v 1764041158000 42\n{"name":"Ada"}                       a value that is fresh until then; loaded in 42 ms
 *   \0nh1 a 1764041158000 42\n                                     a record that the loader found nothing
 *   \0nh1 v 1764041158000 42 0 l TOKEN 1764041162000\n{"name":...  a value that is being refreshed under a load lease
 *   \0nh1 - 0 0 0 l TOKEN 1764041162000\n                          no entry, but a load is in flight
 *   \0nh1 - 0 0 0 l TOKEN+1764041132100 1764041162000\n            the same, but from that time on the lease is shared
 *   \0nh1 - 0 0 0 l TOKEN*HOLDER+1764041135000 1764041162000\n     several readers have it; until then, all wait for one
 *   \0nh1 v 1764041130000 42 0 l TOKEN/0 1764041162000\n{"name"... a forced load; before it, the value never became stale
 *   \0nh1 - 0 0 0 f 16 1764041162000\ndatabase is down             a failed load, whose error has 16 bytes
 *   \0nh1 - 0 0 0 w TOKEN 1764041162000\n                          a write-through is in progress
 *   \0nh1 - 0 0 0 c TOKEN 1764041162000 TOKEN 1764041163000\n      writes overlap or the key changed, so none may fill
 *         | | | | |
 *         | | | | the lease record: its letter, then each token with the time at which it expires
 *         | | | when the entry expires, or 0 if it expires with the key. A load lease can outlive it (save-key.ts).
 *         | | the duration of the load in ms
 *         | when the entry becomes stale, or 0 if it is fresh until it expires
 *         the kind of entry
 *
 * The header of an entry can end with `@` and the stamp of the history in which it was loaded (see ../history/history.ts). The
 * stamp is empty if the entry was stored without a load. If there is no lease record, an empty one comes first, so that
 * released libraries skip the stamp:
 *
 *   \0nh1 v 1764041158000 42 0 l @4103958217730462\n{"name":"Ada"}
 *
 * If a value has tags, a tag header comes before the header shown above (see ../tags/tag-format.ts).
 *
 * The later parts of a script can use these local variables:
 *
 *   now                 the server's clock in ms
 *   exists              true if the key exists
 *   kind, fresh, load   the first three fields of the header
 *   ends                when the entry expires, or 0 for never
 *   hasOwnLifetime      true if `ends` is the expiry time of the key itself
 *   value               the value after `readValue` has run, or false if there is none
 *   stamp               the stamp of the entry, or nil if the header has no `@`
 *   tags                the tag header, or an empty string
 *   record              the letter of the lease record, or '-' if there is none
 *   names, stops        the tokens and their expiry times
 *   last                the time until which other readers wait for the holders of those tokens
 *   failure             the error of a failed load
 *   alien               the server's error if the key holds another type than a string
 *
 * This part typically costs two reads: one for the first HEAD_BYTES bytes of the key, and one for its TTL. An entry or
 * a load lease that has expired is ignored, and the next write removes it.
 */

import { serverClock } from './server-clock.js';

export const openKey = String.raw`
local MAGIC = '\0nh1 '
-- This exceeds the longest header, which has 64 writers or an error of 1,024 characters.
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
  -- A header with many tags can be longer than the first read.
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

local stamp = string.match(words, '@(%d*)$')
if string.sub(words, 1, 1) == '@' then record = '-' end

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
  if record == 'l' then last = math.min(last, tonumber(string.match(names[1], '%+(%d+)$')) or last) end
end

local value = false
`;

export const readValue = `
if kind == 'v' and not value and not alien then
  if #text < HEAD_BYTES then value = string.sub(text, at) else value = redis.call('GETRANGE', key, tagsBytes + at - 1, -1) end
end
`;
