import { luaScript } from './lua-script.js';
import { openKey } from './open-key.js';
import { saveKey } from './save-key.js';

/** LEASE.FILL with *: as fill.ts, without the token. Voids leases. */
export const putScript = luaScript(
  openKey,
  saveKey,
  `
void()
setEntry(ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[6])
save()
return 1
`,
);
