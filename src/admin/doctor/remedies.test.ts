/** The order of the findings, and whether their advice can work. test/monitoring/doctor-advice.long.test.ts follows it on real nodes. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { forgetNode } from '../../cluster/index.js';
import { isRefusal, type Topology } from '../../topology/index.js';
import { planRecovery } from '../changes/recover.js';
import { clusterHealth } from '../dashboard/health.js';
import { summarize } from '../view/cluster-summary.js';
import type { ClusterView } from '../view/cluster-view.js';
import {
  nodesNamed,
  topologyOf,
  type ViewChanges,
  viewOf,
  wellStatus,
} from '../view/fake-cluster.testkit.js';
import { examine } from './doctor.js';
import type { Finding, FindingKind } from './finding.js';

const six = topologyOf({ shards: 3, replicas: 1, nodes: nodesNamed(6) });
const three = topologyOf({ shards: 1, replicas: 1, nodes: nodesNamed(3) });
const unreplicated = topologyOf({ shards: 3, replicas: 0, nodes: nodesNamed(3) });
const RELIES_ON_VOTERS = /cluster forget|take over|recreated|automatically\.?$|by itself/;

const viewWith = (topology: Topology, changes: ViewChanges): ClusterView =>
  viewOf(topology, topology.nodes, changes);
const findingsOf = (view: ClusterView): Finding[] => examine(view, summarize(view));
const remedyOf = (view: ClusterView, wanted: FindingKind): string =>
  findingsOf(view).find(({ kind }) => kind === wanted)?.remedy ?? assert.fail(wanted);

test('whichever nodes are down, the cause comes first, and the advice is something that the cluster accepts', () => {
  for (const topology of [six, three, unreplicated]) {
    const { nodes, voters } = topology;
    for (let bits = 1; bits < 2 ** nodes.length - 1; bits++) {
      const away = nodes.flatMap((_, i) => ((bits >> i) & 1 ? [i + 1] : []));
      const isAlive = (id: string): boolean => !away.some((i) => nodes[i - 1].node === id);
      const hasMajority = 2 * voters.filter(isAlive).length > voters.length;
      const view = viewWith(topology, { away });
      const findings = findingsOf(view);
      assert.equal(findings[0].kind, hasMajority ? 'node-down' : 'no-majority', `${away}`);
      assert.equal(isRefusal(planRecovery(view, { isConfirmed: true })), hasMajority);
      for (const { remedy, node } of findings) {
        if (!hasMajority) assert.doesNotMatch(remedy, RELIES_ON_VOTERS);
        if (node === undefined || !remedy.includes('cluster forget')) continue;
        assert.equal(remedy.includes('start a new node'), isRefusal(forgetNode(topology, node, isAlive)));
      }
      const { sentence } = clusterHealth(view, summarize(view), findings);
      assert.equal(sentence.startsWith('A majority of the voters'), !hasMajority, sentence);
    }
  }
});

test('a majority is lost if the former voters lack one during a change, or if survivors without a leader cannot reach it', () => {
  const changing = { ...six, previousVoters: six.voters.slice(2) };
  assert.equal(findingsOf(viewWith(changing, { away: [4, 5] }))[0].kind, 'no-majority');
  // The survivors take a while to declare the others dead.
  const says = { 4: { role: 'asking' }, 5: { role: 'asking' } } as const;
  assert.equal(findingsOf(viewWith(six, { outOfReach: [1, 2, 3], says }))[0].kind, 'no-majority');
  assert.equal(findingsOf(viewWith(six, { outOfReach: [1, 2, 3] }))[0].kind, 'node-refuses-command');
});

test('no failover is promised while the voters cannot write to their disks, or cannot reach each other', () => {
  const full = { diskProblem: 'ENOSPC' };
  const alone = (i: number) => ({ members: [wellStatus(three.nodes[i], three).members[i]] });
  for (const [cause, says] of [
    ['disks-prevent-failover', { 2: full }],
    ['node-down', { 2: alone(1), 3: alone(2) }],
  ] as const) {
    const findings = findingsOf(viewWith(three, { away: [1], says }));
    assert.equal(findings[0].kind, cause);
    for (const { kind, remedy } of findings) assert.doesNotMatch(remedy, RELIES_ON_VOTERS, kind);
  }
});

test('the advice for a shard depends on whether a node is free', () => {
  assert.match(remedyOf(viewWith(unreplicated, { away: [2] }), 'primary-failed'), /start a new node/);
  assert.match(remedyOf(viewWith(six, { away: [3, 6] }), 'primary-failed'), /within about 30 seconds/);
  const without = (topology: Topology): Topology => ({
    ...topology,
    shards: topology.shards.map((shard) => ({ ...shard, replicas: [] })),
  });
  assert.match(remedyOf(viewWith(without(three), {}), 'replica-missing'), /^Wait for a spare/);
  assert.match(
    remedyOf(viewWith({ ...unreplicated, replicasPerShard: 1 }, {}), 'replica-missing'),
    /^Start another/,
  );
});

test('a recovery is not begun if it may be unsafe', () => {
  const refusalOf = (view: ClusterView, isConfirmed = true) => {
    const plan = planRecovery(view, { isConfirmed });
    return isRefusal(plan) ? plan.refused : undefined;
  };
  const view = viewWith(three, { away: [1, 2] });
  assert.match(remedyOf(view, 'no-majority'), /recover --confirm-stopped --host 10\.0\.0\.3 --port 6379`/);
  assert.equal(refusalOf(view, false), 'unconfirmed');
  const paused = view.nodes.with(0, { ...view.nodes[0], problemKind: 'no-answer' });
  const asking = viewWith(three, { says: { 3: { role: 'asking' } } }).nodes[2];
  assert.equal(refusalOf({ ...view, nodes: paused.with(2, asking) }), 'not-stopped');
});
