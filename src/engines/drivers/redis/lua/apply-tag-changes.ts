/**
 * The part of a script that marks a value as stale or deleted if its tags have changed. A script cannot read the keys
 * of the tags, because they may be on other servers. The client therefore first compares the tags' current states with
 * the value's tag header, and passes the result in three arguments, starting at index `first`:
 *
 *   1  The tag header that was compared. If the value has a different one, the script returns it in a TAGGED error.
 *   2  How many ms ago a tag made the value stale. It is -1 if none did, and 'gone' if a tag was deleted.
 *   3  A new tag header with the current states of the tags.
 */
export const compareTags = (first: number): string => `
if tags ~= '' then
  if tags ~= ARGV[${first}] then return redis.error_reply('TAGGED ' .. tags) end
  local staleMs = tonumber(ARGV[${first + 1}])
  if not staleMs then
    kind, value, fresh, load, ends, tags = '-', false, 0, 0, 0, ''
  elseif staleMs >= 0 then
    if fresh == 0 or fresh > now - staleMs then fresh = now - staleMs end
    tags = ARGV[${first + 2}]
  end
end
`;
