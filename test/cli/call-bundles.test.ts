/** `nuthatch call` starts quickly only while it loads none of the code for clusters and servers. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';
import { freePort } from '../harness/ports.js';

const command = fileURLToPath(new URL('../../commonjs/command.js', import.meta.url));

test('`nuthatch call` loads only the connection of the admin layer, and nothing of the server', async () => {
  const script = `
    process.on('exit', () => { process.exitCode = 0; console.log(JSON.stringify(Object.keys(require.cache))); });
    require(process.argv[1]);`;
  const args = [
    '-e',
    script,
    command,
    'call',
    '--host',
    '127.0.0.1',
    '--port',
    `${await freePort()}`,
    'PING',
  ];
  const loaded: string[] = JSON.parse(
    execFileSync(process.execPath, args, { encoding: 'utf8', stdio: 'pipe' }),
  );
  const sources: string[] = loaded
    // The bundle of the text decoder has no source map.
    .filter((path) => path.startsWith(dirname(command)) && !path.endsWith('encoding.js'))
    .flatMap((path) => JSON.parse(readFileSync(`${path}.map`, 'utf8')).sources);
  assert.ok(sources.some((path) => path.endsWith('admin/connection/node-connection.ts')));
  assert.deepEqual(
    sources.filter((path) => /src\/(server|cluster|postgres|admin(?!\/connection|\/text))\//.test(path)),
    [],
  );
});
