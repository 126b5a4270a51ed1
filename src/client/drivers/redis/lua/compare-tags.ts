/**
 * A script reaches a value, and not the keys of its tags, which may be on other servers. So the caller compares the tag
 * header of the value with them first, and says what it found in three arguments, from number `first` on:
 *
 *   1  the tag header that was compared. If the value has another one, the answer is the error TAGGED with that
 *   2  for how many ms the value has been stale because of its tags; -1: it is not, gone: it is deleted
 *   3  the tag header with the present states of the tags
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
