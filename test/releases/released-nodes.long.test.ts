/** The dashboard and the doctor explain released nodes, which record no typed events, as they explain current ones. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type AgentEvent, noteProposal } from '#layers/cluster';
import { lifeOf, type Topology, type TopologyChange, topologyEvents } from '#layers/topology';
import { Viewer } from '#src/admin/dashboard/viewer.testkit.js';
import type { Finding } from '#src/admin/doctor/finding.js';
import { nodeNamed, nodesNamed, topologyOf } from '#src/admin/view/fake-cluster.testkit.js';
import { readEvent } from '#src/admin/view/read-event.js';
import { eventInSentence } from '#src/admin/view/released-sentences.js';
import { freePort } from '../harness/ports.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { buildRelease, missingRelease, RELEASES, type Release } from '../harness/releases.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';

interface Descriptions {
  describeChanges(from: Topology, to: Topology): string[];
  describeProposal?(change: TopologyChange): string;
}

const nodes = nodesNamed(7);
const before = topologyOf({ shards: 2, replicas: 2, nodes });
const [first, second] = before.shards;
const [replica, other] = first.replicas;
const spare = lifeOf(nodes[6]);
const withShard = (changes: Partial<typeof first>): Topology => ({
  ...before,
  shards: [{ ...first, ...changes }, second],
});
const withSpare = (changes: Partial<(typeof nodes)[number]>): Topology => ({
  ...before,
  nodes: nodes.with(6, { ...nodes[6], ...changes }),
});

/** Each of these is compared with `before` in both directions. */
const variants: readonly Topology[] = [
  { ...before, nodes: [...nodes, nodeNamed(8)] },
  withSpare({ incarnation: '2-0000000b', host: '10.0.1.1', zone: 'b' }),
  withSpare({ port: 7000 }),
  { ...before, voters: before.voters.slice(0, 3), voterVersion: 2 },
  { ...before, replicasPerShard: 1 },
  { ...before, shards: [first], slots: [{ first: 0, last: 16_383, shard: 1 }] },
  withShard({ epoch: 2, primary: lifeOf(replica), replicas: [{ ...other, isInSync: false }] }),
  withShard({ epoch: 2, primary: undefined }),
  withShard({ epoch: 2, replicas: [replica] }),
  withShard({
    replicas: [
      { ...replica, isInSync: false },
      { ...spare, isInSync: false },
    ],
  }),
];

function descriptionsOf(release: Release): Promise<Descriptions> {
  // The first two releases call the layer "ring".
  return release
    .load<Descriptions>('topology/topology-description.js')
    .catch(() => release.load<Descriptions>('ring/topology-description.js'));
}

// Later releases record events instead of sentences.
for (const commit of RELEASES.slice(0, RELEASES.indexOf('c5907260'))) {
  const options = { skip: missingRelease(commit) };

  test(`the sentences of ${commit} become the events that a current node records`, options, async () => {
    const { describeChanges, describeProposal } = await descriptionsOf(await buildRelease(commit));
    // Only the releases that describe proposals can remove a shard.
    const all = describeProposal ? [...variants, withShard({ vnodes: [], weight: 0 })] : variants;
    for (const [from, to] of all.flatMap((after) => [
      [before, after],
      [after, before],
    ])) {
      const lines = describeChanges(from, to);
      assert.notEqual(lines.length, 0);
      assert.deepEqual(lines.map(eventInSentence), topologyEvents(from, to).map(readEvent), lines.join('\n'));
    }
    if (describeProposal === undefined) return;
    for (const change of proposals()) {
      const parsed = eventInSentence(describeProposal(change));
      const recorded: (AgentEvent | undefined)[] = [];
      noteProposal({ note: (_, event) => recorded.push(event) }, change, 'n-proposer');
      // Most sentences leave out the shard.
      assert.deepEqual({ ...parsed, shard: 1 }, { ...recorded[0], shard: 1 });
    }
  });
}

for (const commit of RELEASES) {
  const options = { skip: missingRelease(commit) };

  test(`the doctor recognizes a standalone node of ${commit}`, options, async (t) => {
    const port = `${await freePort()}`;
    const node = new Command(['start', '--port', port], await buildRelease(commit));
    t.after(() => node.signal('SIGKILL'));
    await node.printed(/ready on /);
    const { code, stdout, stderr } = await nuthatch(['cluster', 'doctor', '--port', port]);
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^ok {2}No problems or risks were found on 1 node\./);
  });

  test(`a hand-over, a failover and a shutdown in ${commit} are explained`, options, async (t) =>
    checkExplanations(t, { nodes: await buildRelease(commit) }),
  );
}

test('a hand-over, a failover and a shutdown of current nodes are explained in the same words', (t) =>
  checkExplanations(t, {}));

test(
  'the dashboard of c261b748 explains a hand-over and a failover of current nodes',
  { skip: missingRelease('c261b748') },
  async (t) => checkExplanations(t, { dashboard: await buildRelease('c261b748') }),
);

/** Returns a change of every kind, with the fields that its description uses. */
function proposals(): TopologyChange[] {
  const fields = {
    shard: 1,
    node: nodes[0],
    life: spare,
    replica,
    firstId: 3,
    primaries: [spare],
    shards: [1, 2],
    ranges: [],
    target: 2,
    reason: 'it is time',
  };
  const successions = ['promote', 'hand-over', 'rehome'];
  const others = [
    ...['node-joined', 'node-returned', 'node-moved', 'node-left', 'renew-epoch', 'set-lease-terms'],
    ...['replica-in-sync', 'replica-out-of-sync', 'add-replica', 'remove-replica', 'set-voters'],
    ...['settle-voters', 'add-shards', 'drain-shards', 'move-slots', 'remove-shard'],
  ];
  return [
    ...successions.map((kind) => ({ kind, ...fields, to: spare })),
    ...others.map((kind) => ({ kind, ...fields })),
  ] as never;
}

async function checkExplanations(
  t: TestContext,
  releases: { nodes?: Release; dashboard?: Release },
): Promise<void> {
  const release = releases.nodes;
  const cluster = new ProcessCluster();
  t.after(() => cluster.stop());
  await cluster.create(2, release);
  const dashboard = new Command(
    ['dashboard', '--dashboard-port', '0', '--port', `${cluster.nodes[0].port}`],
    releases.dashboard,
  );
  t.after(() => dashboard.signal('SIGKILL'));
  const viewer = new Viewer((await dashboard.printed(/http:\S+/))[0]);
  const shows = (sentence: string) =>
    viewer.until(({ events }) => events.some(({ text }) => text === sentence));
  const { layout } = await viewer.until(({ health }) => health.title === 'Healthy');
  const copy = (shard: number, part: string) => {
    const { address, port } =
      layout?.nodes.find((one) => one.shard === shard && one.part === part) ?? assert.fail();
    return { address, process: cluster.nodes.find((one) => one.port === port) ?? assert.fail() };
  };
  const [a, b] = [copy(1, 'primary'), copy(1, 'replica')];
  await shows('The cluster was created.');

  const handOver = await a.process.command('failover', '1');
  assert.equal(handOver.code, 0, handOver.stderr);
  await shows(`${a.address} handed shard 1 over to ${b.address}.`);
  await cluster.healthy();
  await viewer.until(({ health }) => health.title === 'Healthy');

  await b.process.stop('SIGKILL');
  // The duration is approximate if the node was already slow to answer a poll when it was killed.
  await viewer.untilEvent(new RegExp(`^Shard 1 failed over to ${a.address} in (about )?[\\d.]+ s\\.$`));
  const doctor = await a.process.command('doctor', '--json');
  const findings: Finding[] = JSON.parse(doctor.stdout).findings;
  assert.equal(doctor.code, 1);
  assert.equal(findings.find(({ kind }) => kind === 'replica-missing')?.shard, 1);
  const down = findings.find(({ kind }) => kind === 'node-down');
  assert.equal(down?.problemKind, 'nothing-listens');
  assert.ok(down.what.includes(`${b.address} does not answer`), down.what);

  await b.process.start(release ?? {});
  await shows(`${b.address} restarted and rejoined the cluster.`);
  // The released dashboard has no sentence for a planned shutdown, whichever nodes it watches.
  if (releases.dashboard !== undefined) return;
  const stopping = copy(2, 'replica');
  await stopping.process.stop('SIGTERM');
  await shows(`${stopping.address} stopped replicating shard 2 to shut down.`);
}
