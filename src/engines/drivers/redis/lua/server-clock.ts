/**
 * The part of a script that sets the local variable `now` to the server's clock in milliseconds. It requires the local
 * variable `key`. The local variable `clock` has the reply to TIME, or its error.
 *
 * Some managed services refuse TIME in scripts. The script then computes the current time as the key's expiry time
 * minus its remaining TTL. To do so, it temporarily sets a TTL on a key that has none, and temporarily creates a key
 * that is missing. It does no harm if the server refuses that write, because the server will then also refuse the
 * writes that depend on the time.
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
