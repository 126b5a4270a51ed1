import assert from 'node:assert/strict';
import { test } from 'vitest';
import { newIncarnation } from '../../topology/index.js';
import { examine } from '../doctor/doctor.js';
import { summarize } from '../view/cluster-summary.js';
import {
  nodesNamed,
  topologyOf,
  type ViewChanges,
  viewOf,
  wellStatus,
} from '../view/fake-cluster.testkit.js';
import { withKnownCauses } from './causes.js';
import { clusterHealth } from './health.js';
import { clusterLayout } from './layout.js';
import { StopWatcher, withoutAnswersOf } from './stop-watcher.js';

const nodes = nodesNamed(6);
const topology = topologyOf({ shards: 3, replicas: 1, nodes });
const numberOf = (id: string | undefined): number => 1 + nodes.findIndex(({ node }) => node === id);
const replica = numberOf(topology.shards[1].replicas[0].node);
const address = `10.0.0.${replica}:6379`;
const fullDisk = { diskProblem: 'ENOSPC' };

function pageOf(changes: ViewChanges, info: Record<string, string> = {}) {
  const plain = viewOf(topology, nodes, changes);
  const infoFields = new Map(Object.entries(info));
  const answers = {
    ...plain,
    nodes: plain.nodes.map((one) => (one.address === address ? { ...one, infoFields } : one)),
  };
  const stops = new StopWatcher().update(answers, [], 0);
  const view = withoutAnswersOf(stops, answers);
  const summary = summarize(view);
  const findings = withKnownCauses(
    examine(view, summary, { shutDown: stops.shutDown }),
    view,
    summary,
    stops,
  );
  const observed = { members: new Map(), failedOver: new Set<number>(), stops, findings, progress: 0 };
  const layout = clusterLayout(view, summary, observed) ?? assert.fail();
  const notes = layout.shards.map((shard) => shard.notes.map(({ text }) => text).join(', '));
  return { health: clusterHealth(view, summary, findings, stops), notes, node: layout.nodes[replica - 1] };
}

/** Another node has received the replica's announcement of its shutdown. */
const announced = {
  [numberOf(topology.shards[0].primary?.node)]: {
    members: wellStatus(nodes[0], topology).members.map((member, i) =>
      i + 1 === replica ? { ...member, state: 'left' as const } : member,
    ),
  },
};

test('a full disk marks its node and its shard', () => {
  const { notes, node } = pageOf({ says: { [replica]: fullDisk } });
  assert.match(node.notes[0], /disk/i);
  assert.deepEqual(notes, ['', node.notes[0], '']);
});

test('a shard shows all of its faults, with the most urgent one first', () => {
  const primary = numberOf(topology.shards[1].primary?.node);
  const [disk] = pageOf({ says: { [replica]: fullDisk } }).node.notes;
  assert.equal(
    pageOf({ away: [replica], says: { [primary]: fullDisk } }).notes[1],
    `Replica missing, ${disk}`,
  );
  assert.equal(pageOf({ away: [primary, replica] }).notes[1], 'No answer, Replica missing');
});

test('if the disks of the voters are full, no shard is healthy, and no failover is promised', () => {
  const says = Object.fromEntries(topology.voters.map((voter) => [numberOf(voter), fullDisk]));
  for (const notes of pageOf({ says }).notes) assert.match(notes, /^Cannot fail over/);
  const primary = topology.shards.find(
    (shard) => !topology.voters.includes(shard.primary?.node ?? ''),
  )?.primary;
  const away = [numberOf((primary ?? topology.shards[0].primary)?.node)];
  assert.equal(pageOf({ says, away }).health.title, 'Partly down');
});

test('a planned stop is not shown as a crash, even while the node still answers', () => {
  assert.deepEqual(pageOf({ away: [replica] }).node.state, 'down');
  for (const away of [[replica], []]) {
    const { health, notes, node } = pageOf({ away, says: announced });
    assert.deepEqual([node.state, node.notes, notes[1]], ['stopped', ['Shut down'], 'Replica stopped']);
    assert.equal(health.sentence, `${address} was shut down.`);
    assert.doesNotMatch(JSON.stringify(health), /does not answer/);
  }
});

test('a node that has been started again is no longer shown as stopped', () => {
  const restarted = { incarnation: newIncarnation(2, 0xb) };
  assert.notEqual(pageOf({ says: { ...announced, [replica]: restarted } }).node.state, 'stopped');
});

test('only a node that has given up its role gets time to announce its shutdown', () => {
  const retired = {
    ...topology,
    shards: topology.shards.map((shard) => ({
      ...shard,
      replicas: shard.replicas.map((one) => ({ ...one, isInSync: false })),
    })),
  };
  const undecidedIn = (...steps: readonly (readonly [typeof topology, number])[]) => {
    const [watcher, silence] = [new StopWatcher(), { fromMs: 0, isExact: true }];
    const probes = [{ node: nodes[replica - 1].node, silence }];
    return steps.map(
      ([known, nowMs]) =>
        watcher.update(viewOf(known, nodes, { away: [replica] }), probes, nowMs).undecided.size,
    );
  };
  assert.deepEqual(undecidedIn([retired, 100], [retired, 6000]), [1, 0]);
  assert.deepEqual(undecidedIn([topology, 100], [retired, 200]), [0, 0]);
});

test('one restart marks only its machine, and a crash loop needs attention', () => {
  const shownAfter = (restarts: number) => {
    const { health, notes, node } = pageOf(
      {},
      { supervisor_restarts: `${restarts}`, uptime_in_seconds: '5' },
    );
    return [health.title, notes[1], ...node.notes];
  };
  assert.deepEqual(shownAfter(1), ['Healthy', '', 'Restarted']);
  assert.deepEqual(shownAfter(3), ['Needs attention', 'Restarted repeatedly', 'Restarted repeatedly']);
});
