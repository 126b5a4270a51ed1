/** Presses the keys of `nuthatch up` that add and remove a shard. The program `script` provides the terminal. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { it } from 'vitest';
import { becomesTrue } from '../harness/eventually.js';
import { freeClusterPorts } from '../harness/ports.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { missing } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const program = fileURLToPath(new URL('../../../bin/nuthatch.mjs', import.meta.url));
const skip = missing('script', 'bsdutils');

it('nuthatch up adds and removes a shard, and keeps the keys', {
  ...skipFor(skip),
  timeout: 240_000,
}, async (t) => {
  const data = mkdtempSync(join(tmpdir(), 'nuthatch-up-keys-'));
  const options = `--shards 1 --port ${await freeClusterPorts(6)} --dashboard-port 0 --max-memory 16mb --data "$DATA"`;
  const terminal = spawn('script', ['-qec', `exec "$NODE" "$PROGRAM" up ${options}`, '/dev/null'], {
    env: { PATH: process.env['PATH'], NO_COLOR: '1', NODE: process.execPath, PROGRAM: program, DATA: data },
  });
  const closed = once(terminal, 'close');
  t.onTestFinished(async () => {
    terminal.kill('SIGTERM');
    await closed;
    rmSync(data, { recursive: true, maxRetries: 10 });
  });
  let screen = '';
  terminal.stdout.setEncoding('utf8').on('data', (text: string) => {
    screen += text;
  });
  const shown = async (pattern: RegExp): Promise<RegExpExecArray> => {
    await becomesTrue(() => pattern.test(screen), { intervalMs: 50 });
    return (
      pattern.exec(screen) ?? assert.fail(`Expected ${pattern}, but the screen shows: ${screen.slice(-3000)}`)
    );
  };
  const [, port] = await shown(/on ports (\d+) to.*Dashboard: http.*a to add a shard, r to remove one/s);
  const call = async (...words: string[]) => (await nuthatch(['call', '-p', port, ...words])).stdout;
  const keys = ['a', 'b', 'c', 'd'];
  for (const key of keys) await call('SET', key, key);
  const nodes = () => (JSON.parse(readFileSync(join(data, 'up.json'), 'utf8')) as { nodes: number[] }).nodes;

  terminal.stdin.write('a');
  await shown(
    /Adding a shard, which needs 2 more nodes\..*Shard 2 is being added.*Added shard 2 in .* now has 2 shards\./s,
  );
  assert.deepEqual(nodes(), [1, 2, 3, 4, 5]);

  terminal.stdin.write('r');
  await shown(/Removed shard 2 in .* now has 1 shard\..*Stopped the node.*Stopped the node/s);
  assert.equal(nodes().length, 3);
  assert.deepEqual(readdirSync(data).sort(), [...nodes().map((number) => `node${number}`), 'up.json']);
  for (const key of keys) assert.equal(await call('GET', key), `${key}\n`);
  assert.match((await nuthatch(['cluster', 'status', '-p', port])).stdout, /^ok {2}1 shard .* on 3 nodes/);

  terminal.stdin.write('\u0003');
  assert.deepEqual(await closed, [0, null]);
});
