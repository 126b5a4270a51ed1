import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { EntryWithEvent, TimelineEvent } from '../../server/index.js';
import { lifeOf, type Topology } from '../../topology/index.js';
import { nodeFindings } from '../doctor/node-findings.js';
import { changeEntries, nodesNamed, topologyOf, viewOf } from '../view/fake-cluster.testkit.js';
import type { EventOf } from '../view/read-event.js';
import { EventLog, MAX_EVENTS } from './event-log.js';
import type { Silence } from './node-probe.js';
import { NO_STOPS } from './stop-watcher.js';

const AT_MS = 100_000;
const nodes = nodesNamed(4);
const topology = topologyOf({ shards: 2, replicas: 1, nodes });
const [first, second] = topology.shards;
const [from, to] = [first.primary?.node as string, first.replicas[0].node];
const address = (id: string) => `${nodes.find(({ node }) => node === id)?.host}:6379`;
const promoted = {
  ...topology,
  shards: [{ ...first, epoch: 2, primary: lifeOf(first.replicas[0]), replicas: [] }, second],
};

/** Two nodes record the change to `next`, and each view is read twice. */
function sentencesOf(next: Topology, notes: readonly EntryWithEvent[] = [], silence?: Silence): string[] {
  const lines = changeEntries(topology, next, AT_MS, 2);
  const view = viewOf(next, nodes, { timelines: { 1: lines, 2: [...notes, ...lines] } });
  const log = new EventLog();
  for (let i = 0; i < 2; i++) log.readTimelines(view, [{ node: from, silence }], AT_MS + 200);
  return log.events.map(({ text }) => text);
}

/** The text only tells the notes apart, so these tests fail if the dashboard reads it. */
const note = (afterMs: number, event: TimelineEvent): EntryWithEvent => ({
  atMs: AT_MS + afterMs,
  text: `${afterMs}`,
  event,
});
const proposal = (change: EventOf<'proposal'>['change'], afterMs = -10) =>
  note(afterMs, { kind: 'proposal', change, shard: 1, to });
const lease = note(100, { kind: 'lease-acquired', shard: 1, epoch: 2 });

test('a failover lasts from the loss of the old primary until the new one has its write lease', () => {
  const start = `Shard 1 failed over to ${address(to)}`;
  const silence = { fromMs: AT_MS - 1800, isExact: true };
  const notes = [proposal('promote'), lease];
  assert.deepEqual(sentencesOf(promoted, notes, silence), [`${start} in 1.9 s.`]);
  assert.deepEqual(sentencesOf(promoted, notes, { ...silence, isExact: false }), [`${start} in about 2 s.`]);
  assert.deepEqual(sentencesOf(promoted, notes), [`${start}.`]);
  assert.deepEqual(sentencesOf(promoted, notes, { fromMs: 0, untilMs: 1000, isExact: true }), [`${start}.`]);
});

test('a hand-over and a shard that restarts empty are not called failovers', () => {
  const sentence = (cause: EntryWithEvent) => sentencesOf(promoted, [cause, lease])[0];
  assert.equal(sentence(proposal('hand-over')), `${address(from)} handed shard 1 over to ${address(to)}.`);
  assert.match(sentence(proposal('rehome')), /^Shard 1 lost its keys/);
  for (const other of [proposal('add-replica'), note(-10, { kind: 'proposal', change: 'promote', to: from })])
    assert.equal(sentence(other), `${address(to)} became the primary of shard 1.`);
});

test('a hand-over is not called a failover if the leader was quicker than the old primary', () => {
  const promotion = proposal('promote');
  const left = (afterMs: number) => note(afterMs, { kind: 'member-changed', node: from, state: 'left' });
  const handedOver = [`${address(from)} handed shard 1 over to ${address(to)}.`];
  assert.deepEqual(sentencesOf(promoted, [promotion, left(100)]), handedOver);
  assert.deepEqual(sentencesOf(promoted, [left(100)]), handedOver);
  for (const afterMs of [-100, 60_000])
    assert.match(sentencesOf(promoted, [promotion, left(afterMs)])[0], /failed over/);

  const lines = changeEntries(topology, promoted, AT_MS, 2);

  const log = new EventLog();
  log.readTimelines(
    viewOf(promoted, nodes, { timelines: { 1: [proposal('hand-over', -20)], 2: [promotion, ...lines] } }),
    [],
    AT_MS,
  );
  assert.deepEqual(
    log.events.map(({ text }) => text),
    handedOver,
  );
});

test('moved slots and lagging replicas are each described once', () => {
  const next = {
    ...topology,
    shards: [{ ...first, replicas: [{ ...first.replicas[0], isInSync: false }] }, second],
    slots: [{ first: 0, last: 16_383, shard: 2 }],
  };
  assert.deepEqual(sentencesOf(next), [
    '8,192 slots moved to shard 2.',
    `The replica ${address(to)} of shard 1 fell out of sync.`,
  ]);
});

test('the timeline keeps only the newest events', () => {
  const log = new EventLog();
  for (let i = 0; i <= MAX_EVENTS; i++) log.add(`${i}`, 'neutral', i);
  assert.deepEqual([log.events.length, log.events[0].text], [MAX_EVENTS, `${MAX_EVENTS}`]);
});

test('a planned stop is not recorded as a failure, even if its announcement arrives late', () => {
  const log = new EventLog();
  const server = new Map([['run_id', '1']]);
  const probe = {
    address: 'a:1',
    node: to,
    isAnswering: true,
    silence: undefined,
    report: undefined,
    server,
  };
  const events = () => log.events.map(({ tone, text }) => `${tone}: ${text}`);
  log.watch([probe], NO_STOPS, 0);
  probe.isAnswering = false;
  log.watch([probe], NO_STOPS, 1000);
  assert.deepEqual(events(), ['bad: a:1 stopped answering.']);
  log.watch([probe], { ...NO_STOPS, shutDown: new Set([to]) }, 2000);
  assert.deepEqual(events(), ['neutral: a:1 was shut down.']);

  const next = {
    ...topology,
    shards: [{ ...first, replicas: [{ ...first.replicas[0], isInSync: false }] }, second],
  };
  for (const announcement of [
    note(0, { kind: 'member-changed', node: to, state: 'left' }),
    note(0, { kind: 'proposal', change: 'replica-out-of-sync', stoppingReplica: to }),
  ])
    assert.deepEqual(sentencesOf(next, [announcement]), [
      `${address(to)} stopped replicating shard 1 to shut down.`,
    ]);
});

test('a second silence is not dated before the end of the first', () => {
  const log = new EventLog();
  const server = new Map([['run_id', '1']]);
  const silence = { fromMs: 0, isExact: false };
  const probe = { address: 'a:1', node: to, isAnswering: true, silence, report: undefined, server };
  for (const [nowMs, isAnswering, fromMs] of [
    [0, true, 0],
    [3000, false, 1000],
    [4000, true, 1000],
    [4500, true, 1000],
    [6000, false, 3990],
  ] as const) {
    probe.isAnswering = isAnswering;
    silence.fromMs = fromMs;
    log.watch([probe], NO_STOPS, nowMs);
  }
  assert.deepEqual(
    log.events.map(({ text }) => text),
    ['a:1 stopped answering.', 'a:1 answers again.', 'a:1 stopped answering.'],
  );
});

test('a fault of a node is recorded once while it lasts', () => {
  const log = new EventLog();
  const nodes = { addresses: ['a:1', 'a:2'], label: 'Reload refused' };
  for (const nowMs of [0, 50_000, 100_000, 500_000])
    log.watchFindings([{ kind: 'reload-refused', level: 'wrong', what: '', remedy: '', nodes }], [], nowMs);
  assert.deepEqual(
    log.events.map(({ atMs, text }) => [atMs, text]),
    [
      [500_000, 'Reload refused: a:1 and a:2.'],
      [0, 'Reload refused: a:1 and a:2. This began before the dashboard connected.'],
    ],
  );
});

test('a restart is recorded at the time at which it happened', () => {
  const log = new EventLog();
  const infoFields = new Map([
    ['supervisor_restarts', '1'],
    ['uptime_in_seconds', '19'],
  ]);
  const reports = [{ address: 'a:1', infoFields }];
  log.watchFindings(nodeFindings(reports), reports, AT_MS);
  assert.deepEqual(
    log.events.map(({ atMs, text }) => [atMs, text]),
    [[AT_MS - 19_000, 'Restarted: a:1.']],
  );
});

test('the slots of earlier resizes do not count for the latest one', () => {
  const moved: TimelineEvent = { kind: 'slots-moved', first: 0, last: 99, shard: 2 };
  const leaving: TimelineEvent = { kind: 'shard-changed', shard: 1, replicas: [], slotPlan: 'leaving' };
  const timeline = [moved, leaving, moved, moved].map((event, version) => ({
    ...note(version, event),
    version,
  }));
  const log = new EventLog();
  log.readTimelines(viewOf(topology, nodes, { timelines: { 1: timeline } }), [], AT_MS);
  assert.equal(log.slotsMovedInResize(), 200);
});
