/** Under a real limit on its address space, a node either refuses to start or keeps running. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, test } from 'vitest';
import { RawConnection } from '../harness/connection.js';
import { freePort } from '../harness/ports.js';
import { start } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const MIB = 2 ** 20;
const skip = process.platform !== 'linux' && 'the limit is checked only on Linux';
const cli = fileURLToPath(new URL('../../../bin/nuthatch.mjs', import.meta.url));
const directory = mkdtempSync(join(tmpdir(), 'nuthatch-address-space-'));
afterAll(() => rmSync(directory, { recursive: true }));

function command(limitMib: number, port: number, memory: string, flags: readonly string[] = []): string[] {
  const shell = `ulimit -v ${limitMib * 1024}; NUTHATCH_CLUSTER_SECRET=${'s'.repeat(40)} exec "$@"`;
  const options = ['--port', String(port), '--max-memory', memory, ...flags];
  return ['sh', '-c', shell, 'sh', process.execPath, cli, 'start', ...options];
}

/** Returns the message of a node that must refuse to start. */
async function refusal(
  limitMib: number,
  memory: string,
  flags?: readonly string[],
  variables = {},
): Promise<string> {
  const [program, ...args] = command(limitMib, await freePort(), memory, flags);
  const { status, stderr } = spawnSync(program, args, {
    encoding: 'utf8',
    timeout: 20_000,
    env: { ...process.env, ...variables },
  });
  assert.equal(status, 64, stderr);
  assert.match(stderr, /of address space.*ulimit -v/);
  return stderr;
}

function advisedMib(problem: string): number {
  return Number(/lower max-memory to (\d+)mb/.exec(problem)?.[1]);
}

/** Returns the reply, or undefined if the node has closed the connection. */
async function ask(port: number, ...words: (string | Buffer)[]): Promise<string | undefined> {
  const connection = await RawConnection.open(port);
  connection.request(...words);
  const frame = await connection.frame();
  connection.socket.destroy();
  return frame?.subarray(0, 300).toString();
}

test(
  'a node with the advised max-memory survives a full store and oversized requests',
  skipFor(skip),
  async (t) => {
    const mib = advisedMib(await refusal(2048, '2gb'));
    const node = await start('nuthatch', (port) => command(2048, port, `${mib}mb`));
    t.onTestFinished(() => node.stop());
    const { port } = node;
    const value = Buffer.alloc(4 * MIB);
    for (let i = 0; i < mib / 3; i++) assert.equal(await ask(port, 'SET', `k${i}`, value), '+OK\r\n');
    assert.equal(await ask(port, 'SET', 'huge', Buffer.alloc(mib * MIB)), undefined);
    for (const parameter of ['maxmemory', 'maxmemory-clients'])
      assert.match(String(await ask(port, 'CONFIG', 'SET', parameter, '1gb')), /^-ERR .* of address space/);
    assert.equal(await ask(port, 'CONFIG', 'SET', 'maxmemory', '32mb'), '+OK\r\n');
  },
);

test(
  'the advised max-memory also fits once all threads have reserved their memory',
  skipFor(skip),
  async (t) => {
    // With one arena for all threads, the process is as small as if no other thread had run yet.
    const problem = await refusal(2048, '2gb', [], { MALLOC_ARENA_MAX: '1' });
    const node = await start('nuthatch', (port) => command(2048, port, `${advisedMib(problem)}mb`));
    t.onTestFinished(() => node.stop());
    assert.equal(await ask(node.port, 'PING'), '+PONG\r\n');
  },
);

test('a cluster node counts its worker thread', skipFor(skip), async (t) => {
  const flags = ['--cluster', '--data', directory, '--bus-port', '0'];
  const gib = Number(/Raise that limit to (\d+) GB/.exec(await refusal(1500, '16mb', flags))?.[1]);
  const node = await start('nuthatch', (port) => command(gib * 1024, port, '16mb', flags));
  t.onTestFinished(() => node.stop());
  assert.equal(await ask(node.port, 'PING'), '+PONG\r\n');
});

test('the Lua engine does not take the room of the keys', skipFor(skip), async (t) => {
  const node = await start('nuthatch', (port) => command(12 * 1024, port, '4gb'));
  t.onTestFinished(() => node.stop());
  assert.match(String(await ask(node.port, 'EVAL', 'return 1', '0')), /^-ERR .* address space/);
  assert.equal(await ask(node.port, 'SET', 'key', 'value'), '+OK\r\n');
});
