// @runs alone
/** A command that blocks a primary for several times its write lease causes no failover, and no write fails. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { freePort } from '../harness/ports.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';

/** The write lease lasts 1.5 s. */
const BLOCKED_MS = 4000;

async function shardOf(client: RawConnection): Promise<{ epoch: number; primary: unknown }> {
  const reply = (await client.call('CLUSTER', 'TOPOLOGY')) as string[];
  const { epoch, primary } = JSON.parse(reply[reply.indexOf('topology') + 1]).shards[0];
  return { epoch, primary };
}

/** Executes a transaction that counts the bits of `k` this often, followed by a write. Returns how long that took. */
async function block(client: RawConnection, count: number): Promise<number> {
  await client.call('MULTI');
  for (let i = 0; i < count; i++) client.request('BITCOUNT', 'k');
  for (let i = 0; i < count; i++) await client.frame();
  const startMs = performance.now();
  client.request('EXEC');
  // The primary reads this before its replicas can have answered again.
  client.request('SET', 'after', 'v');
  assert.match(String(await client.frame(60_000)), /^\*\d+\r\n:4\r\n/);
  assert.equal(String(await client.frame()), '+OK\r\n');
  return performance.now() - startMs;
}

test('a primary keeps its write lease during a slow transaction, and accepts the next write', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'nuthatch-slow-'));
  const nodes: TestServer[] = [];
  t.onTestFinished(async () => {
    for (const node of nodes) node.signal('SIGKILL');
    await Promise.all(nodes.map((node) => node.stop()));
    rmSync(folder, { recursive: true, force: true });
  });
  const addresses: string[] = [];
  for (let i = 0; i < 3; i++) {
    const busPort = await freePort();
    const place = ['--bus-port', String(busPort), '--data', join(folder, String(i))];
    nodes.push(await startNuthatch([...place, ...(i === 0 ? ['--cluster'] : ['--join', addresses[0]])]));
    addresses.push(`127.0.0.1:${nodes[i].port}@${busPort}`);
  }
  const begun = await nuthatch(['cluster', 'init', '--shards', '1', '--replicas', '2', ...addresses]);
  assert.equal(begun.code, 0, begun.stderr);
  const clients = await Promise.all(nodes.map((node) => RawConnection.open(node.port)));
  t.onTestFinished(() => {
    for (const client of clients) client.close();
  });
  let [primary] = clients;
  await eventually(async () => {
    primary = clients[(clients.indexOf(primary) + 1) % clients.length];
    return (await primary.call('SETRANGE', 'k', '3999999', 'x')) === '4000000';
  }, 'a primary accepts writes');
  const before = await shardOf(primary);

  let count = 50;
  for (let tookMs = await block(primary, count); tookMs < BLOCKED_MS; tookMs = await block(primary, count))
    count = Math.ceil(count * Math.min(5, (1.25 * BLOCKED_MS) / tookMs));

  assert.equal(await primary.call('DEL', 'after'), '1');
  for (const client of clients) assert.deepEqual(await shardOf(client), before);
  assert.doesNotMatch(String(await primary.call('CLUSTER', 'STATUS')), /main thread hangs/);
});
