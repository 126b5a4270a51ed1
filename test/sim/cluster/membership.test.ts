import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Membership, membershipTiming } from '#layers/cluster';
import { lifeOf, MembershipWorld } from './membership-world.testkit.js';

const { periodMs, suspicionFactor } = membershipTiming;
/** Two rounds of probes, the longest suspicion, and time for gossip. */
const foundOutMs = (count: number): number => 2 * count * periodMs + 6 * suspicionFactor * periodMs + 5_000;

/** Between nodes with odd and with even numbers. */
const isAcross = (from: string, to: string): boolean => Number(from.slice(1)) % 2 !== Number(to.slice(1)) % 2;

for (const count of [2, 3, 7, 25]) {
  test(`${count} nodes that know only one of them find each other, and all notice when one dies`, () => {
    const world = new MembershipWorld(count);
    world.startAll(count);
    world.run(20_000, () => world.areAllAlive());
    assert.ok(world.areAllAlive());
    const victim = `n${count}`;
    world.stop(victim);
    world.run(foundOutMs(count), () => world.seen(victim).every((state) => state === 'dead'));
    assert.deepEqual(new Set(world.seen(victim)), new Set(['dead']));
    assert.ok(world.areAllAlive(), 'no other node is dead');
  });
}

test('a restarted node is alive in its new incarnation and dead in the old one', () => {
  const world = new MembershipWorld(1);
  world.startAll(5);
  world.run(5_000);
  world.stop('n3');
  world.run(1_000);
  world.start('n3').seek(['n1:2']);
  world.run(10_000);
  assert.deepEqual(new Set(world.seen('n3', 2)), new Set(['alive']));
  assert.deepEqual(new Set(world.seen('n3', 1)), new Set(['dead']));
});

test('a node does not look for itself at its own IPv6 address', () => {
  const world = new MembershipWorld(1);
  world.start('n1', '::1').seek(['[::1]:2']);
  world.run(5_000);
  assert.equal(world.sent, 0);
});

test('a node can report that its main thread hangs, and later that it responds, without being suspected', () => {
  const world = new MembershipWorld(1);
  world.startAll(4);
  world.run(5_000);
  const n3 = lifeOf('n3');
  const seen = (): boolean[] => [...world.members.values()].map((member) => member.isHung(n3));
  for (const isHung of [true, false]) {
    world.members.get('n3')?.setHung(isHung);
    world.run(5_000, () => seen().every((one) => one === isHung));
    assert.deepEqual(new Set(seen()), new Set([isHung]));
    assert.ok(world.areAllAlive());
  }
});

test('a node counts as replaced when it is dead and another one has its address', () => {
  const world = new MembershipWorld(1);
  world.startAll(4);
  world.run(5_000);
  const known = world.members.get('n1')?.aliveAs('n3');
  const isReplaced = (): boolean | undefined => world.members.get('n1')?.isReplaced(known);
  assert.equal(isReplaced(), false, 'n3 is alive');
  world.start('n5', 'n3').seek(['n1:2']);
  world.run(3_000);
  assert.equal(isReplaced(), false, 'both are alive');
  world.stop('n3');
  world.run(foundOutMs(5));
  assert.equal(isReplaced(), true);
  world.stop('n5');
  world.run(foundOutMs(5));
  assert.equal(isReplaced(), false, 'no node has its address');
});

test('groups that formed during a cut find each other', () => {
  const world = new MembershipWorld(1);
  const join = world.cut(isAcross);
  for (let i = 1; i <= 6; i++) world.start(`n${i}`).seek(['n1:2', 'n2:2', 'n3:2', 'n4:2', 'n5:2', 'n6:2']);
  world.run(5_000);
  assert.ok(!world.areAllAlive());
  join();
  world.run(10_000);
  assert.ok(world.areAllAlive());
});

test('a member that missed a new node learns of it from its first message', () => {
  const world = new MembershipWorld(1);
  world.startAll(2);
  world.run(3_000);
  const reconnect = world.cut((from, to) => from === 'n2' || to === 'n2');
  world.start('n3').seek(['n1:2']);
  world.run(1_500);
  assert.deepEqual(world.members.get('n2')?.stateOf(lifeOf('n3')), undefined);
  reconnect();
  world.run(3_000);
  assert.ok(world.areAllAlive());
});

test('a node between two clusters does not introduce the nodes of one to the other', () => {
  const world = new MembershipWorld(1);
  world.startAll(3);
  world.run(5_000);
  const [own, other, newcomer] = ['n1', 'n3', 'n2'].map((node) => world.members.get(node) as Membership);
  const life = lifeOf('n2');
  const news = [...newcomer.claims()];
  own.setClusterNodes(['n1']);
  assert.equal(own.isGone('n3'), true, 'nodes outside the topology are forgotten');
  const outbox = { send: () => {}, sendAfterPersist: () => {}, persist: () => {}, note: () => {} };
  own.receive(life, { kind: 'swim/gossip', news }, outbox, true);
  assert.deepEqual(
    [own.isGone('n2'), own.isGone('n3')],
    [false, true],
    'a node outside the topology can only introduce itself',
  );
  own.receive(life, { kind: 'swim/gossip', news }, outbox);
  assert.equal(own.isGone('n3'), false, 'a node of the topology can also introduce others');
  assert.equal(other.isGone('n1'), false);
});

test('when a node leaves, all others learn it at once, and none suspects the node', () => {
  const world = new MembershipWorld(1);
  world.startAll(5);
  world.run(5_000);
  world.leave('n2');
  world.run(3_000);
  assert.deepEqual(new Set(world.seen('n2')), new Set(['left']));
  assert.ok(!world.notes.some((note) => /n2 is (suspect|dead)/.test(note)));
});

test('two halves that considered each other dead find each other after the cut', () => {
  const world = new MembershipWorld(1);
  world.startAll(6);
  world.run(5_000);
  const join = world.cut(isAcross);
  world.run(foundOutMs(6));
  assert.ok(world.seen('n1').includes('dead') && world.seen('n2').includes('dead'));
  join();
  world.run(10_000);
  assert.ok(world.areAllAlive());
});

test('a broken link between two nodes does not make the others consider either of them dead', () => {
  const world = new MembershipWorld(1);
  world.startAll(6);
  world.run(5_000);
  world.cut((from, to) => [from, to].sort().join() === 'n1,n2');
  world.run(60_000);
  assert.ok(!world.notes.some((note) => / is dead/.test(note)), world.notes.join('\n'));
});

test('a node that was stopped for a while does not consider others dead', () => {
  const world = new MembershipWorld(1);
  world.startAll(6);
  world.run(5_000);
  for (let round = 0; round < 5; round++) {
    world.pause('n4', 1_500);
    world.run(3_000);
  }
  assert.ok(!world.notes.some((note) => / is dead/.test(note)));
});

test('on a network that loses and delays messages, no node is considered dead', () => {
  let deaths = 0;
  for (let seed = 1; seed <= 6; seed++) {
    const world = new MembershipWorld(seed, { lossPermille: 50, delayUs: 37_500 });
    world.startAll(8);
    world.run(120_000);
    deaths += world.notes.filter((note) => / is dead/.test(note)).length;
  }
  assert.equal(deaths, 0);
});

test('a node that receives few answers suspects itself, and does not make others dead', () => {
  const world = new MembershipWorld(3);
  world.startAll(8);
  world.run(10_000);
  world.deafen('n5');
  let slowness = 0;
  world.run(60_000, () => {
    slowness = Math.max(slowness, world.members.get('n5')?.slowness ?? 0);
    return false;
  });
  assert.ok(slowness > 0);
  assert.ok(!world.notes.some((note) => /: n[1-46-8] is dead/.test(note)));
});

test('the load of a node does not grow with the cluster', () => {
  const perNode = (count: number): number => {
    const world = new MembershipWorld(1);
    world.startAll(count);
    world.run(30_000);
    const before = world.sent;
    world.run(60_000);
    return (world.sent - before) / count;
  };
  const [small, large] = [perNode(5), perNode(50)];
  assert.ok(large < 1.5 * small, `${small} and ${large} messages a minute`);
});

test('all nodes forget a dead node outside the topology, and new nodes do not hear of it', () => {
  const world = new MembershipWorld(1);
  world.startAll(5);
  world.run(5_000);
  for (const nodes of [
    ['n1', 'n2', 'n3', 'n4', 'n5'],
    ['n1', 'n2', 'n4', 'n5'],
  ])
    for (const member of world.members.values()) member.setClusterNodes(nodes);
  world.stop('n3');
  world.stop('n4');
  world.run(foundOutMs(5));
  assert.deepEqual(new Set([...world.seen('n3'), ...world.seen('n4')]), new Set(['dead']));
  // Until the others have exchanged all claims.
  world.run(240_000);
  assert.deepEqual(new Set(world.seen('n3')), new Set([undefined]));
  assert.deepEqual(new Set(world.seen('n4')), new Set(['dead']), 'n4 is in the topology');
  const newcomer = world.start('n6');
  newcomer.seek(['n1:2']);
  newcomer.setClusterNodes(['n1', 'n2', 'n4', 'n5']);
  world.run(40_000);
  assert.equal(newcomer.stateOf(lifeOf('n4')), 'dead');
  assert.equal(newcomer.stateOf(lifeOf('n3')), undefined);
});

test('a node that was forgotten can join again like a new one', () => {
  const world = new MembershipWorld(1);
  world.startAll(3);
  for (const member of world.members.values()) member.setClusterNodes(['n1', 'n2']);
  world.run(5_000);
  world.stop('n3');
  world.run(foundOutMs(3) + 240_000);
  assert.deepEqual(new Set(world.seen('n3')), new Set([undefined]));
  world.start('n3').seek(['n1:2']);
  world.run(10_000);
  assert.deepEqual(world.seen('n3', 2), ['alive', 'alive']);
});
