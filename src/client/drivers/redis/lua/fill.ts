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
setEntry(ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[6], ARGV[7])
save()
return 1
`,
);
