import assert from 'node:assert/strict';
import { test } from 'vitest';
import { diffTopologies, newIncarnation } from '../../../../topology/index.js';
import type { TimelineEvent } from '../../timeline.js';
import { type LoopNode, LoopWorld } from './agent-loops.testkit.js';

async function withWriter(): Promise<{ world: LoopWorld; writer: LoopNode }> {
  const world = await LoopWorld.begun();
  return { world, writer: world.writer ?? assert.fail() };
}

test('a node whose main thread hangs loses its shard, and asks for no lease until the thread responds', async () => {
  const { world, writer } = await withWriter();
  writer.isMainHung = true;
  const before = world.said.length;
  await world.until(() => world.writer !== undefined && world.writer !== writer);
  const asked = world.said.slice(before).filter(({ from, text }) => {
    return from === writer.self.node && text.includes('"asksPromise":true');
  });
  assert.deepEqual(asked, []);
  writer.isMainHung = false;
  await world.tick();
  assert.match(writer.notes, /The main thread is not responding.*The main thread is responding again/s);
});

function eventsOf(nodes: Iterable<LoopNode>, kind: TimelineEvent['kind']): TimelineEvent[] {
  const events = [...nodes].flatMap(({ loop }) => loop.status().timeline.flatMap(({ event }) => event ?? []));
  return events.filter((event) => event.kind === kind);
}

test('the timelines record the creation of a cluster and a failover as events', async () => {
  const { world, writer } = await withWriter();
  assert.equal(eventsOf(world.nodes.values(), 'cluster-created').length, 1);
  writer.isUp = false;
  await world.until(() => world.writer !== undefined);
  const successor = world.writer ?? assert.fail();
  const [from, to] = [writer.self.node, successor.self.node];
  assert.deepEqual(eventsOf(world.nodes.values(), 'proposal'), [
    { kind: 'proposal', change: 'promote', shard: 1, to },
  ]);
  assert.deepEqual(eventsOf([successor], 'shard-changed'), [
    {
      kind: 'shard-changed',
      shard: 1,
      primary: { from, to, epoch: 2 },
      replicas: [{ kind: 'added', node: from, isInSync: false }],
    },
  ]);
  assert.deepEqual(eventsOf([successor], 'lease-acquired'), [{ kind: 'lease-acquired', shard: 1, epoch: 2 }]);
});

test('the events tell a replica that shuts down from one that lags', async () => {
  const { world, writer } = await withWriter();
  const replica = [...world.nodes.values()].find((one) => one !== writer) ?? assert.fail();
  const { node, incarnation } = replica.self;
  const change = { shard: 1, epoch: 1, replica: { node, incarnation }, reason: 'a test' };
  for (const { loop } of [writer, replica])
    loop.propose([{ kind: 'replica-out-of-sync', ...change }], () => {});
  const proposal = { kind: 'proposal', change: 'replica-out-of-sync', shard: 1 };
  assert.deepEqual(eventsOf([writer, replica], 'proposal'), [
    proposal,
    { ...proposal, stoppingReplica: node },
  ]);
  replica.loop.leave();
  await world.until(() => writer.notes.includes(`${node} has left.`));
  assert.deepEqual(eventsOf([writer], 'member-changed').at(-1), {
    kind: 'member-changed',
    node,
    state: 'left',
  });
});

test('while the main thread hangs, a primary without a lease asks for no new epoch', async () => {
  const { world, writer } = await withWriter();
  for (const one of world.nodes.values()) one.isUp = one === writer;
  writer.isMainHung = true;
  for (let ticks = 0; ticks < 100; ticks++) await world.tick();
  assert.equal(writer.mayWrite, false);
  assert.doesNotMatch(writer.notes, /Proposing to start a new epoch/);
  writer.isMainHung = false;
  await world.until(() => writer.notes.includes('Proposing to start a new epoch'));
});

test('repeated proposals of an isolated primary are logged once per topology', async () => {
  const { world, writer } = await withWriter();
  for (const one of world.nodes.values()) one.isUp = one === writer;
  const outOfSync = (ms: number): void => {
    const reason = `n2 has not had all of shard 1 for ${ms} ms`;
    writer.loop.propose(
      [{ kind: 'node-left', life: { node: 'n2', incarnation: newIncarnation(1, 0xa) }, reason }],
      () => {},
    );
  };
  for (let ticks = 0; ticks < 100; ticks++) {
    await world.tick();
    outOfSync(ticks);
  }
  const told = (what: string) => writer.notes.split('\n').filter((note) => note.startsWith(what)).length;
  assert.equal(told('Proposing to start a new epoch'), 1);
  assert.equal(told('Proposing to remove node'), 1);
  for (const one of world.nodes.values()) one.isUp = true;
  const { version = 0 } = writer.topology ?? {};
  await world.until(() => (writer.topology?.version ?? 0) > version);
  outOfSync(1);
  assert.equal(told('Proposing to remove node'), 2);
});

test('a released lease is removed from shared memory before any message is sent', async () => {
  const { world, writer } = await withWriter();
  const couldWrite: boolean[] = [];
  world.onSend = ({ from, text }) => {
    if (from === writer.self.node && text.includes('lease/release')) couldWrite.push(writer.mayWrite);
  };
  writer.loop.release();
  assert.ok(couldWrite.length > 0);
  assert.ok(!couldWrite.includes(true));
});

test('when the main thread sees a clock jump, the worker drops its lease and asks for a new one', async () => {
  const { world, writer } = await withWriter();
  world.jump(writer);
  assert.equal(writer.mayWrite, false);
  await world.until(() => writer.mayWrite);
  assert.match(
    writer.notes,
    /Discarding the grants for the write lease of shard 1 because the main thread detected a clock jump/,
  );
});

test('a message that depends on a write to disk is sent after the write, and never if the write failed', async () => {
  const world = new LoopWorld();
  const all = ['n1', 'n2', 'n3'].map((node) => world.start(node));
  for (const one of all) one.isDiskFull = one.self.node !== 'n1';
  await world.until(() => all.every(({ loop }) => loop.status().members.length === 3));
  assert.equal(world.begin(all), undefined);
  for (let ticks = 0; ticks < 100; ticks++) await world.tick();
  const asked = world.said.filter(({ text }) => text.includes('"register/vote"'));
  const granted = world.said.filter(({ text }) => /"register\/vote-answer".*"isGranted":true/.test(text));
  assert.ok(asked.length > 0);
  assert.deepEqual(granted, []);
  assert.equal(world.writer, undefined);
  for (const one of all) one.isDiskFull = false;
  await world.until(() => world.writer !== undefined);
  assert.ok(all.every(({ kept }) => kept.accepted !== undefined));
});

test('a cluster is created once, on one of its voters, with a valid topology', async () => {
  const { world, writer } = await withWriter();
  const { topology, loop } = writer;
  assert.ok(topology !== undefined);
  assert.match(loop.begin(topology)?.refused ?? '', /belongs to the cluster c-test already/);
  assert.match(loop.begin({ ...topology, voters: [] })?.refused ?? '', /voter/);
  const stranger = world.start('n4');
  assert.match(
    stranger.loop.begin(topology)?.refused ?? '',
    /n4 is not a voter of this cluster: create it on one of n1/,
  );
});

test('each proposal has an outcome, and all nodes learn that a node has left', async () => {
  const { world, writer } = await withWriter();
  const ids: number[] = [];
  for (const { loop } of world.nodes.values()) loop.propose([], (id) => ids.push(id));
  const outcomes = () => [...world.nodes.values()].flatMap((one) => [...one.outcomes]);
  await world.until(() => outcomes().length === 3);
  assert.deepEqual(
    outcomes().map(([id]) => id),
    ids,
  );
  assert.ok(outcomes().every(([, { kind }]) => kind === 'done'));
  writer.loop.leave();
  // This delivers its last messages.
  await world.tick();
  writer.isUp = false;
  await world.until(() =>
    [...world.nodes.values()].every((one) => one === writer || one.leftNodes.length === 1),
  );
  await world.until(() => world.writer !== undefined);
  const steps = writer.notes;
  writer.loop.tick(false);
  assert.equal(writer.notes, steps);
});

test('invalid messages are ignored, and logged once per sender', async () => {
  const { world, writer } = await withWriter();
  const before = writer.notes;
  const warnings = () => writer.log.lines.filter((line) => line.startsWith('warn'));
  for (const garbage of [{}, [], { life: 1 }, { life: '1-a', body: { kind: 'swim/gossip', news: [null] } }]) {
    writer.loop.receive('n8', garbage);
    writer.loop.receive('n9', garbage);
  }
  assert.equal(warnings().length, 2);
  assert.match(
    warnings()[0] ?? '',
    /Ignoring invalid messages from n8: message\.life must be a string, but is undefined/,
  );
  assert.equal(writer.notes, before);
  await world.tick();
});

test('a node is calm once nothing has changed for a while, until the next change', async () => {
  const { world, writer } = await withWriter();
  assert.ok(!writer.loop.isCalm);
  for (let tick = 0; tick < 200; tick++) await world.tick();
  assert.ok(writer.loop.isCalm);
  writer.loop.release();
  assert.ok(!writer.loop.isCalm);
});

test('a well-formed message with impossible contents does not end the node', async () => {
  const world = await LoopWorld.begun();
  const leader = [...world.nodes.values()].find(({ loop }) => loop.status().role === 'leader');
  const follower = [...world.nodes.values()].find((one) => one !== leader);
  assert.ok(leader?.topology !== undefined && follower?.topology !== undefined);
  const { term } = leader.loop.status();
  const { topology } = follower;
  const { version, voters } = topology;
  const envelope = (body: object) => ({ life: newIncarnation(1, 0xa), cluster: topology.clusterId, body });
  const base = { version, voterSets: [voters, voters] };
  const committed = { term, version: version + 1 };
  const diff = diffTopologies(topology, { ...topology, version: version + 1 });
  const damaged = { ...diff, from: { ...diff.from, hash: 'damaged' } };
  const patch = { kind: 'patch', of: version, diff: damaged };
  const whole = { kind: 'whole', value: { ...topology, version: version + 1 } };
  const publish = { kind: 'register/publish', position: { term: term + 1, version: version + 1 }, base };
  const lies = [
    envelope({ kind: 'register/check', term, number: 1 }),
    envelope({ ...publish, position: { term, version: version + 1 }, content: whole }),
    envelope({ ...publish, content: patch }),
    envelope({ kind: 'register/committed', committed, news: { base, content: patch } }),
    envelope({
      kind: 'register/committed',
      committed,
      news: { base: { ...base, version: 0 }, content: whole },
    }),
  ];
  lies.forEach((lie, i) => {
    leader.loop.receive(`liar-${i}`, lie);
    if (i > 1) follower.loop.receive(`liar-${i}`, lie);
  });
  const told = (one: LoopNode) =>
    one.log.lines.filter((line) => line.includes('a message contradicts')).length;
  assert.deepEqual([told(leader), told(follower)], [5, 3]);
  await world.tick();
  assert.equal(leader.topology.version, version);
});

test('a node that finds no other warns once, with the addresses that it tried', async () => {
  const world = new LoopWorld();
  const alone = world.start('n1');
  const warnings = (one: LoopNode) => one.log.lines.filter((line) => line.startsWith('warn'));
  await world.until(() => warnings(alone).length > 0);
  for (let ticks = 0; ticks < 300; ticks++) await world.tick();
  assert.equal(warnings(alone).length, 1);
  assert.match(warnings(alone)[0] ?? '', /No other node has answered at 127\.0\.0\.1:1 within 10 s\./);
  assert.match(warnings(alone)[0], /--join takes client ports/);
  const second = world.start('n2');
  for (let ticks = 0; ticks < 300; ticks++) await world.tick();
  assert.deepEqual(warnings(second), []);
});

test('a node ends when it learns of another process with its identity', async () => {
  const { world, writer } = await withWriter();
  const heard = world.said.findLast(({ from, to }) => from !== writer.self.node && to === writer.self.node);
  assert.ok(heard !== undefined);
  writer.loop.receive(writer.self.node, { ...JSON.parse(heard.text), life: newIncarnation(1, 0xb) });
  assert.equal(writer.mayWrite, false);
  // A later entry of the timeline must not replace the reason.
  writer.loop.propose([{ kind: 'settle-voters', voterVersion: 1, reason: 'a test' }], () => {});
  assert.throws(
    () => writer.loop.tick(false),
    /Another process is running as n\d .* \(it is incarnation 1-0000000b/,
  );
});
