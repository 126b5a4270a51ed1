import assert from 'node:assert/strict';
import { test } from 'vitest';
import {
  isAfterRecovery,
  isRefusal,
  newIncarnation,
  recoveredTopology,
  type TopologyNode,
  topologyProblems,
} from './index.js';
import { cluster, nodesOf } from './topology.testkit.js';

const nodes = nodesOf(6).map((node) => ({ ...node, incarnation: newIncarnation(1, 1) }));
const lost = cluster(3, 1, nodes);

function recovered(running: readonly TopologyNode[], wallMs = Date.UTC(2030), before = lost) {
  const self = running[running.length - 1].node;
  return recoveredTopology({ lost: before, nodes: running, self, term: 7, wallMs });
}

test('a recovery keeps as many shards as possible, and then as many replicas', () => {
  const shapes = [1, 2, 5, 6].map((count) => {
    const next = recovered(nodes.slice(0, count));
    assert.ok(!isRefusal(next));
    assert.deepEqual(
      [topologyProblems(next), next.clusterId, next.replicasPerShard],
      [[], lost.clusterId, 1],
    );
    assert.ok(next.voters.includes(nodes[count - 1].node));
    return `${next.shards.length} x ${next.shards[0].replicas.length}`;
  });
  assert.deepEqual(shapes, ['1 x 0', '2 x 0', '3 x 0', '3 x 1']);
});

test('a recovery overtakes the lost cluster even if the clock is wrong, and an earlier recovery by its clock', () => {
  const [unset, earlier, later] = [0, Date.UTC(2030), Date.UTC(2030) + 60_000].map((wallMs) => {
    const next = recovered(nodes.slice(0, 1), wallMs);
    return isRefusal(next) ? assert.fail(next.refused) : next.version;
  });
  assert.ok(isAfterRecovery(unset, lost.version + 100_000));
  assert.ok(isAfterRecovery(later, earlier + 100_000));
});

test('a recovery is refused without a data node', () => {
  assert.match(JSON.stringify(recovered([{ ...nodes[0], holdsData: false }])), /only witnesses/);
});
