/**
 * Defines `getString(key)`, which is like GET, but treats a key of another type as missing. After any other error, it
 * repeats the command so that the script fails in the usual way.
 */
export const getString = `
local function getString(key)
  local reply = redis.pcall('GET', key)
  if type(reply) ~= 'table' then return reply end
  return not string.find(reply.err, '^WRONGTYPE') and redis.call('GET', key)
end
`;
