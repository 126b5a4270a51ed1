/** Each scene ends by itself, and its facts are what the client promises; the usual way shows that they can be otherwise. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';
import { networkProblem } from '../chaos/network.js';
import { show } from '../harness/play-scene.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const shopPackages = fileURLToPath(new URL('../../../demo/shop/node_modules', import.meta.url));

test('stale-fill: no read after the delete has the old value', async () => {
  const [ours, usual] = await show('stale-fill', 'nuthatch', 'get-then-set');
  assert.ok((ours['reads after the delete'] as number) > 0);
  assert.equal(ours['of these the old value'], 0);
  assert.equal(ours['errors'], 0);
  assert.ok((usual['of these the old value'] as number) > 0);
});

// What is true of a failover whatever the machine is busy with; the times of both are compared, not measured.
const noRedis = missingRedis();

test(
  'failover: the replica takes over sooner than that of Redis, and no deleted key is back',
  skipFor(noRedis),
  async () => {
    const [ours, theirs] = await show('failover', 'nuthatch', 'redis-cluster');
    for (const gap of ['no writes for, ms', 'no reads for, ms'])
      assert.ok((ours[gap] as number) > 0 && (ours[gap] as number) < (theirs[gap] as number));
    assert.equal(ours['acknowledged deletes undone'], 0);
  },
);

test(
  'partition: both sides never accept writes at the same time, and no deleted key is back',
  skipFor(networkProblem()),
  async () => {
    const [ours] = await show('partition', 'nuthatch');
    assert.ok((ours['cut-off side took writes for, ms'] as number) > 0);
    assert.equal(ours['both sides took writes for, ms'], 0);
    // The plain writes of the cut-off side are lost. An audit that does not find them would not find undone deletes either.
    assert.ok((ours['acknowledged writes found lost'] as number) > 0);
    assert.equal(ours['acknowledged deletes undone'], 0);
  },
);

test(
  'redis-cluster: no old price is seen while a slot moves and a primary is dead',
  skipFor(noRedis || (!existsSync(shopPackages) && 'demo/shop is not installed: npm run tool -- install')),
  async () => {
    const [ours, usual] = await show('redis-cluster', 'nuthatch', 'get-then-set');
    assert.ok((ours['requests'] as number) > 0 && (ours['prices changed'] as number) > 0);
    assert.equal(ours['old prices seen'], 0);
    assert.ok((usual['old prices seen'] as number) > 0);
  },
);
