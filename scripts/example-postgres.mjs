// `npm run example:postgres` runs examples/postgres.mjs against a PostgreSQL that it starts in a temporary directory.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { missingPostgres, startPostgres } from '#test/harness/postgres.js';
import { install, root } from './setup.mjs';

if (missingPostgres) {
  process.stderr.write(`This example needs the programs of PostgreSQL 15 or newer, but they are not installed.

  Debian or Ubuntu   sudo apt-get install postgresql
  macOS              brew install postgresql@17
  Other systems      https://www.postgresql.org/download/

If initdb and postgres are not on your PATH, set POSTGRES_PROGRAMS to their directory.
`);
  process.exit(1);
}
try {
  install(join(root, 'examples', 'recipes'), 'Drizzle and the other packages of the examples');
} catch (error) {
  process.stderr.write(`${error.message}\n`);
  process.exit(1);
}

// Ctrl+C also ends the example, and this process must then stay to delete the directory.
process.on('SIGINT', () => {});
const postgres = await startPostgres({ wal_level: 'logical' });
const example = spawn(process.execPath, [join(root, 'examples', 'postgres.mjs')], {
  env: { ...process.env, DATABASE_URL: postgres.url },
  stdio: 'inherit',
});
const [code] = await once(example, 'exit');
await postgres.stop();
process.exitCode = code ?? 1;
