/** Properties of the topology after random changes, many of them late or invalid. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Random } from '../base/index.js';
import {
  applyChange,
  assertValid,
  changeTopology,
  isRefusal,
  isSameLife,
  readChange,
  type Topology,
  type TopologyChange,
  topologyProblems,
} from './index.js';
import { randomChange, randomTopology, right } from './topology.testkit.js';

/** With fewer runs, the last test can miss a rare kind of change by chance. Set RUNS for more. */
const numRuns = Number(process.env['RUNS'] ?? 100);

const seed = fc.integer();

/** The kinds that were applied, to make sure that the properties were tested. */
const applied = new Set<string>();

function afterChanges(
  seed: number,
  check: (before: Topology, after: Topology, change: TopologyChange) => void,
): void {
  const random = new Random(seed + 1);
  let topology = randomTopology(seed);
  for (let step = 0; step < 12; step++) {
    const change = randomChange(topology, random);
    const next = applyChange(topology, change);
    if (isRefusal(next)) continue;
    assert.deepEqual(readChange(JSON.parse(JSON.stringify(change))), change);
    applied.add(change.kind);
    check(topology, next, change);
    topology = next;
  }
}

test('random changes keep the topology valid', () => {
  fc.assert(
    fc.property(seed, (seed) => {
      assert.deepEqual(topologyProblems(randomTopology(seed)), []);
      afterChanges(seed, (_, after) => assert.deepEqual(topologyProblems(after), []));
    }),
    { numRuns },
  );
});

test('a primary changes only with its epoch, which increases by one', () => {
  fc.assert(
    fc.property(seed, (seed) => {
      afterChanges(seed, (before, after) => {
        for (const [i, shard] of before.shards.entries()) {
          const next = after.shards[i];
          assert.ok(next.epoch === shard.epoch || next.epoch === shard.epoch + 1);
          if (next.epoch === shard.epoch) assert.ok(isSameLife(next.primary, shard.primary));
        }
      });
    }),
    { numRuns },
  );
});

test('only a current in-sync replica is promoted, and replicas enter the in-sync set only by a change that says so', () => {
  fc.assert(
    fc.property(seed, (seed) => {
      afterChanges(seed, (before, after, change) => {
        for (const [i, shard] of before.shards.entries()) {
          const next = after.shards[i];
          if (!isSameLife(next.primary, shard.primary) && change.kind !== 'rehome') {
            const replica = shard.replicas.find((other) => isSameLife(other, next.primary));
            assert.ok(replica?.isInSync);
            assert.ok(before.nodes.some((node) => isSameLife(node, next.primary)));
          }
          for (const replica of next.replicas) {
            const was = shard.replicas.find((other) => isSameLife(other, replica));
            if (replica.isInSync && change.kind !== 'replica-in-sync') assert.ok(was?.isInSync);
          }
        }
      });
    }),
    { numRuns },
  );
});

test('a change that arrives twice is refused the second time', () => {
  fc.assert(
    fc.property(seed, (seed) => {
      afterChanges(seed, (_, after, change) => {
        if (change.kind === 'node-moved') assert.deepEqual(applyChange(after, change), after);
        // Proposals before the second one are void too.
        else if (change.kind === 'replica-out-of-sync') right(applyChange(after, change));
        else assert.ok(isRefusal(applyChange(after, change)), change.kind);
      });
    }),
    { numRuns },
  );
});

test('changes applied without the final check leave the topology valid', () => {
  fc.assert(
    fc.property(seed, (seed) => {
      const random = new Random(seed + 2);
      const topology = randomTopology(seed);
      let [one, other] = [topology, topology];
      for (let i = random.below(8); i > 0; i--) {
        const change = randomChange(one, random);
        const [checked, unchecked] = [applyChange(one, change), changeTopology(other, change)];
        assert.deepEqual(unchecked, checked);
        if (!isRefusal(checked)) one = checked;
        if (!isRefusal(unchecked)) other = unchecked;
      }
      assertValid(other);
    }),
    { numRuns },
  );
});

test('each kind of change was applied in these runs', () => {
  const kinds = [
    'node-joined',
    'node-returned',
    'node-moved',
    'node-left',
    'promote',
    'hand-over',
    'renew-epoch',
    'replica-in-sync',
  ];
  kinds.push(
    'replica-out-of-sync',
    'add-replica',
    'remove-replica',
    'rehome',
    'set-voters',
    'settle-voters',
    'set-lease-terms',
  );
  for (const kind of kinds) assert.ok(applied.has(kind), kind);
});
