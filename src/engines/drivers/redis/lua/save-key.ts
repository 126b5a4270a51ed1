/**
 * The part of a script that writes the local variables of open-key.ts back to the key.
 *
 *   entry       ----------------------------->|
 *   load lease            ------------------------->|
 *   key         ----------------------------------->|
 *
 * The key lives until both the entry and the load lease have expired, so a load lease can outlive the entry that it
 * refreshes. In that case, the header records when the entry expires. A plain value is stored without a header, unless
 * the value itself looks like a header.
 *
 * After a write, the key is read again, because CLIENT TRACKING forgets the readers of a key when it is written. In a
 * cluster, that read fails if the key was deleted while its slot is being migrated.
 */

import { readValue } from './open-key.js';

export const saveKey = String.raw`
if record == '-' then names, stops = {}, {} end

-- Removes the additions of a shared load lease from a token or a name (see read.ts).
local function idOf(token) return string.match(token, '^[^*+/]*') end

-- Returns the reader that others wait for, if the name is that of a load lease that several readers have.
local function awaitedIn(name) return string.match(name, '%*([^+]*)') end

local function isAwaited(name, token) return awaitedIn(name) == string.match(token, '[^/]*$') end

local function holderOf(token)
  if record == 'f' then return 0 end
  for i = 1, #names do if idOf(names[i]) == idOf(token) or isAwaited(names[i], token) then return i end end
  return 0
end

-- Makes others wait until a given time for the reader with this token, which shares the load lease.
local function await(token, untilMs)
  names[1] = idOf(names[1]) .. '*' .. string.match(token, '[^/]*$') .. '+' .. untilMs
end

-- Releases a load lease without a fill.
local function drop(i)
  table.remove(names, i)
  table.remove(stops, i)
  if #names == 0 then record = '-' end
end

-- Called when the key changes. It voids a load. Writers stay in the record, but none of them may fill.
local function void()
  if record == 'w' then
    record = 'c'
  elseif record ~= 'c' then
    record, names, stops = '-', {}, {}
  end
end

-- Sets the entry. For lifetimeMs and freshMs, 0 means forever. If there are no tags, tagHeader is '' or nil.
local function setEntry(bytes, lifetimeMs, freshMs, loadMs, isAbsent, tagHeader, newStamp)
  kind, value, hasOwnLifetime, alien = 'v', bytes, false, false
  if isAbsent == '1' then kind = 'a' end
  tags, stamp = tagHeader or '', newStamp
  ends, fresh, load = tonumber(lifetimeMs), tonumber(freshMs), tonumber(loadMs)
  if ends > 0 then ends = now + ends end
  if fresh > 0 then fresh = now + fresh end
end

local function unsetEntry()
  kind, value, fresh, load, ends = '-', false, 0, 0, 0
end

-- Writes the key, and returns whether that succeeded along with the server's reply. Unless mayFail is set, an error
-- such as running out of memory aborts the script.
local function save(mayFail)
  local run = mayFail and redis.pcall or redis.call
  if kind == '-' and record == '-' then
    local done = run('UNLINK', key)
    redis.pcall('EXISTS', key)
    return type(done) == 'number'
  end
  ${readValue}
  last = 0
  for i = 1, #stops do if stops[i] > last then last = stops[i] end end
  local lifetime, stop
  gone = 0
  if kind == '-' then
    lifetime, stop = 'PXAT', last
  elseif ends > 0 and last > ends then
    lifetime, stop, gone = 'PXAT', last, ends
  elseif ends > 0 and hasOwnLifetime then
    lifetime = 'KEEPTTL'
  elseif ends > 0 then
    lifetime, stop = 'PXAT', ends
  end
  text = value or ''
  if record == 'f' then text = failure .. text end
  local saysNothing = kind == 'v' and fresh == 0 and load == 0 and record == '-'
  if not saysNothing or string.sub(text, 1, 5) == MAGIC then
    local header = MAGIC .. kind .. ' ' .. fresh .. ' ' .. load
    if record ~= '-' then
      header = header .. ' ' .. gone .. ' ' .. record
      for i = 1, #names do header = header .. ' ' .. names[i] .. ' ' .. stops[i] end
    end
    if kind ~= '-' and stamp then header = header .. (record == '-' and ' 0 l @' or ' @') .. stamp end
    text = header .. '\n' .. text
  end
  if kind ~= '-' and tags ~= '' then text = MAGIC .. '- 0 0 0 c ' .. tags .. '\n' .. text end
  local done
  if stop then
    done = run('SET', key, text, lifetime, stop)
  elseif lifetime then
    done = run('SET', key, text, lifetime)
  else
    done = run('SET', key, text)
  end
  redis.pcall('EXISTS', key)
  return not done.err, done
end
`;
