import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type NodeLife, newIncarnation, pendingMoves, type Topology } from '../../topology/index.js';
import type { Outbox } from '../step.js';
import { clusterOf } from '../topology.testkit.js';
import type { MoveMessage } from './messages.js';
import { type MoveParts, moveDefaults } from './move-parts.js';
import { MoveSource } from './move-source.js';

/** Shard 2 is being added, so shard 1 still has all slots. */
function adding(isInSync: boolean): Topology {
  const topology = clusterOf(2, 1, 4);
  const [source, target] = topology.shards;
  return {
    ...topology,
    nodes: topology.nodes.map((node) => ({ ...node, incarnation: newIncarnation(1, 0) })),
    slots: clusterOf(1, 1, 4).slots,
    shards: [source, { ...target, replicas: target.replicas.map((one) => ({ ...one, isInSync })) }],
  };
}

test('a new shard whose replica falls out of sync during the copy gets its slots only when that has caught up', () => {
  const topology = adding(true);
  const [shard, target] = topology.shards;
  const parts = {
    self: shard.primary,
    copy: { confirmed: 0 },
    store: { beginExport: () => ({ next: () => undefined, end: () => {} }) },
    options: moveDefaults,
  } as unknown as MoveParts<string>;
  const clocks = { monotonicMs: 0, holderMs: 0 };
  const longAgo = Number.NEGATIVE_INFINITY;
  const times = { knownSinceMs: () => longAgo, movedAtMs: longAgo };
  const source = new MoveSource(parts, shard, topology, times, clocks);
  let confirmed = 0;
  const send = (_to: string, { kind }: MoveMessage<string>) => (confirmed += kind === 'move/batch' ? 1 : 0);
  const outbox = { send, note: () => {} } as unknown as Outbox<MoveMessage<string>>;
  /** Lets 100 ms pass, after which the target confirms everything in the first attempt. */
  const step = () => {
    clocks.monotonicMs += 100;
    const change = source.tick({ isActive: true, hasHeldReplies: false }, clocks, outbox);
    const attempt = { shard: shard.id, epoch: shard.epoch, attempt: 1 };
    source.receive(target.primary as NodeLife, { kind: 'move/answer', ...attempt, confirmed });
    return change;
  };
  assert.equal(pendingMoves(topology).length, 1);

  step();
  assert.equal(source.isMoving, true);
  source.learn(adding(false));
  for (let i = 0; i < 50; i++) assert.deepEqual([step(), source.pausesWrites], [undefined, false]);
  assert.equal(source.status(clocks)?.reason, 'shard 2 has no in-sync replica yet');

  source.learn(topology);
  assert.deepEqual([step()?.kind, step()?.kind], [undefined, 'move-slots']);
});
