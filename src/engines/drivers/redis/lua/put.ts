import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/**
 * The equivalent of LEASE.FILL with `*`. It takes the arguments of fill.ts except the token, and voids load leases. If a last
 * argument is `@`, the entry gets an empty stamp, which is valid in every history.
 */
export const putScript = luaScript(
  openKey,
  saveKey,
  `
void()
setEntry(ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[6], ARGV[7] == '@' and '' or nil)
save()
return 1
`,
);
