import { checkLease } from './history.js';
import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/**
 * The equivalent of LEASE.FILL with a token. It returns 0 if the fill is refused.
 *
 * The arguments are the token, the value, the TTL, the freshness period, the duration of the load, a flag, and the tag
 * header (or an empty string). The flag is 1 if the loader found nothing.
 */
export const fillScript = luaScript(
  openKey,
  checkLease,
  String.raw`
-- The usual fill has an unshared load lease and a TTL. It writes what save-key.ts would, without defining its functions.
if record == 'l' and names[1] == ARGV[1] and ARGV[3] ~= '0' and ARGV[4] ~= '0' then
  local start = ARGV[7] == '' and MAGIC or MAGIC .. '- 0 0 0 c ' .. ARGV[7] .. '\n' .. MAGIC
  local ending = leaseStamp and ' 0 l @' .. leaseStamp .. '\n' or '\n'
  text = start .. (ARGV[6] == '1' and 'a ' or 'v ') .. (now + ARGV[4]) .. ' ' .. ARGV[5] .. ending .. ARGV[2]
  redis.call('SET', key, text, 'PXAT', now + ARGV[3])
  redis.pcall('EXISTS', key)
  return 1
end
`,
  saveKey,
  `
local i = holderOf(ARGV[1])
if i == 0 then return 0 end
if record == 'c' then
  drop(i)
  save()
  return 0
end
record, names, stops = '-', {}, {}
setEntry(ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[6], ARGV[7], leaseStamp)
save()
return 1
`,
);
