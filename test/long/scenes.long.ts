/** Each scene ends by itself, and its facts are what the client promises; the usual way shows that they can be otherwise. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { networkProblem } from '../chaos/network.js';
import { type Facts, play } from '../harness/play-scene.js';
import { missingRedis } from '../harness/servers.js';

const shopPackages = fileURLToPath(new URL('../../../demo/shop/node_modules', import.meta.url));

/** Rejects with what the scene said when it fails. */
async function show(scene: string, ...ways: readonly string[]): Promise<Facts[]> {
  const facts = await play(scene, '--ways', ways.join(','));
  return ways.map((way) => facts[way] as Facts);
}

test('stampede: one query for each key, whatever the number of callers', async () => {
  const [ours, usual] = await show('stampede', 'nuthatch', 'get-then-set');
  assert.equal(ours['database queries'], ours['keys that were cold']);
  assert.equal(ours['answers'], usual['answers']);
  assert.equal(ours['errors'], 0);
  assert.ok((usual['database queries'] as number) > (ours['database queries'] as number));
});

test('stale-fill: no read after the delete has the old value', async () => {
  const [ours, usual] = await show('stale-fill', 'nuthatch', 'get-then-set');
  assert.ok((ours['reads after the delete'] as number) > 0);
  assert.equal(ours['of these the old value'], 0);
  assert.equal(ours['errors'], 0);
  assert.ok((usual['of these the old value'] as number) > 0);
});

test('cache-down: the database gets no more queries at once than its limit, and nearly all callers get an answer', async () => {
  const [ours, usual] = await show('cache-down', 'nuthatch', 'get-then-set');
  const connections = 20;
  assert.ok((ours['queries at once, at most'] as number) <= connections);
  assert.ok((usual['queries at once, at most'] as number) > connections);
  assert.equal(ours['waiting at the end'], 0);
  // Half is what the database bears; the others have what somebody else has loaded at that moment.
  assert.ok((ours['answers'] as number) > (ours['callers'] as number) / 2);
  assert.ok((ours['slowest answer, ms'] as number) < (usual['slowest answer, ms'] as number));
});

// What is true of a failover whatever the machine is busy with; the times of both are compared, not measured.
const noRedis = missingRedis();

test('failover: the replica takes over sooner than that of Redis, and no deleted key is back', {
  skip: noRedis,
}, async () => {
  const [ours, theirs] = await show('failover', 'nuthatch', 'redis-cluster');
  for (const gap of ['no writes for, ms', 'no reads for, ms'])
    assert.ok((ours[gap] as number) > 0 && (ours[gap] as number) < (theirs[gap] as number));
  assert.equal(ours['acknowledged deletes undone'], 0);
});

test('partition: both sides never accept writes at the same time, and no deleted key is back', {
  skip: networkProblem(),
}, async () => {
  const [ours] = await show('partition', 'nuthatch');
  assert.ok((ours['cut-off side took writes for, ms'] as number) > 0);
  assert.equal(ours['both sides took writes for, ms'], 0);
  assert.equal(ours['acknowledged deletes undone'], 0);
});

test('redis-cluster: no old price is seen while a slot moves and a primary is dead', {
  skip: noRedis || (!existsSync(shopPackages) && 'demo/shop is not installed: npm run demo:install'),
}, async () => {
  const [ours, usual] = await show('redis-cluster', 'nuthatch', 'get-then-set');
  assert.ok((ours['requests'] as number) > 0 && (ours['prices changed'] as number) > 0);
  assert.equal(ours['old prices seen'], 0);
  assert.ok((usual['old prices seen'] as number) > 0);
});

test('hot-key: no old value is read after a delete, unless the client knows that it may be old', {
  skip: noRedis,
}, async () => {
  const [ours, usual] = await show('hot-key', 'nuthatch', 'get-then-set');
  assert.ok((ours['reads'] as number) > 0 && (ours['acknowledged deletes'] as number) > 0);
  assert.equal(ours['old reads'], ours['of these known to the client']);
  assert.ok((usual['old reads'] as number) > 0);
});
