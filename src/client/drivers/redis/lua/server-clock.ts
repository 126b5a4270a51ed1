/**
 * A part of a script that sets the local `now` to the server's clock, in ms. It needs the local `key`.
 *
 * Some managed services refuse TIME in scripts. The clock is then derived from the key: it is the time at which the key
 * expires, minus the time that the key has left. A key without a lifetime gets one for a moment, and a missing key is
 * created for a moment. If the server refuses that write, it will also refuse those for which the time would matter.
 */
export const serverClock = `
local clock, now = redis.pcall('TIME'), 0
if not clock.err then
  now = clock[1] * 1000 + math.floor(clock[2] / 1000)
else
  local FAR_FUTURE = 9999999999999
  local left = redis.call('PTTL', key)
  if left >= 0 then
    now = redis.call('PEXPIRETIME', key) - left
  else
    local done = left == -1 and redis.pcall('PEXPIREAT', key, FAR_FUTURE) or redis.pcall('SET', key, '', 'PXAT', FAR_FUTURE)
    if type(done) == 'number' or not done.err then
      now = FAR_FUTURE - redis.call('PTTL', key)
      redis.call(left == -1 and 'PERSIST' or 'UNLINK', key)
    end
  end
end
`;
