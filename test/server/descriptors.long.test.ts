/** Tests a node that runs with a low limit on open files. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';
import { type CommandSpec, commandTable } from '#layers/resp';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { missing, start, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const LIMIT = 128;
const PRLIMIT = 'prlimit';
const needed = skipFor(missing(PRLIMIT, 'util-linux'));
const program = fileURLToPath(new URL('../../../bin/nuthatch.mjs', import.meta.url));

async function startLimited(): Promise<TestServer> {
  const command = [PRLIMIT, `--nofile=${LIMIT}:${LIMIT}`, process.execPath, program, 'start'];
  const node = await start('nuthatch', (port) => [
    ...command,
    '--port',
    String(port),
    '--max-memory',
    '16mb',
  ]);
  await eventually(() => node.output.includes('ready on'), 'the node has started');
  return node;
}

test('maxclients is lowered to fit the limit on open files, with a warning', needed, async (t) => {
  const node = await startLimited();
  t.onTestFinished(() => node.stop());
  const first = await RawConnection.open(node.port);
  const maxClients = async (): Promise<number> =>
    Number(/maxclients:(\d+)/.exec(String(await first.call('INFO', 'clients')))?.[1]);
  const most = await maxClients();
  assert.ok(most > LIMIT / 4 && most < LIMIT, `maxclients is ${most}`);
  assert.match(node.output, new RegExp(`lowered from 10000 to ${most}, .* only ${LIMIT} files.*ulimit`));
  assert.equal(await first.call('CONFIG', 'SET', 'maxclients', '5000'), 'OK');
  assert.equal(await maxClients(), most);
  const others: RawConnection[] = [];
  for (let i = 1; i < most; i++) {
    others.push(await RawConnection.open(node.port));
    assert.equal(await others[i - 1].call('PING'), 'PONG');
  }
  const refused = await RawConnection.open(node.port);
  assert.equal(String(await refused.untilClosed()), '-ERR max number of clients reached\r\n');
  assert.ok(readdirSync(`/proc/${node.pid}/fd`).length < LIMIT - 16, 'descriptors are left for files');
  for (const client of [first, ...others]) client.close();
});

test('every command is answered when the process cannot open any file', needed, async (t) => {
  const node = await startLimited();
  t.onTestFinished(() => node.stop());
  const client = await RawConnection.open(node.port);
  assert.equal(await client.call('PING'), 'PONG');
  assert.equal(spawnSync(PRLIMIT, ['--pid', String(node.pid), `--nofile=3:${LIMIT}`]).status, 0);
  const info = String(await client.call('INFO', 'everything'));
  for (const field of ['used_memory_rss', 'used_memory_heap', 'total_system_memory', 'available_cpus'])
    assert.match(info, new RegExp(`^${field}:[1-9]`, 'm'));
  const specs = (commandTable as readonly CommandSpec[]).flatMap((spec) => spec.subcommands ?? [spec]);
  for (const { name, arity } of specs) {
    // These commands stop the node, close the connection, or change how the connection receives replies.
    if (/^(shutdown|quit|wait|monitor|multi|.?subscribe)$/.test(name)) continue;
    const words = name.split('|');
    await client.call(...words, ...Array.from({ length: Math.abs(arity) - words.length }, () => '1'));
  }
  assert.equal(await client.call('PING'), 'PONG');
  assert.equal(node.ended, undefined, node.output);
  client.close();
});
