import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import type { NodeLife } from '../../topology/index.js';
import { type Letter, type Node, Pair } from './pair.testkit.js';

function lateAttach(): Pair {
  const pair = new Pair();
  pair.primary.write('k1', 1);
  pair.tick();
  const late = pair.letters.find(({ message }) => message.kind === 'replication/attach') as Letter;
  pair.deliver();
  const now = { node: 'n02', incarnation: '2-b' };
  pair.start(now);
  pair.agree({ ...now, isInSync: false });
  pair.run(10);
  pair.agree({ isInSync: true });
  assert.equal(pair.replica.store.entries.get('k1'), 1);
  pair.hand({
    ...late,
    message: { ...late.message, held: undefined, replicaMs: 99_000 } as Letter['message'],
  });
  // If this starts a full sync, only its first batch arrives.
  const [first] = pair.letters.splice(0).filter(({ to }) => to === 'n02');
  if (first !== undefined) pair.hand(first);
  return pair;
}

testRule(
  'any-life-attaches',
  'a late attach message of an earlier incarnation does not clear a replica',
  () => {
    assert.ok(lateAttach().replica.copy.held !== undefined);
  },
);

/** The replica lacks k1, which did not fit, and is promoted. Returns whether the old primary keeps k1. */
function goesOnBehindPart(): boolean {
  const pair = new Pair();
  pair.run(10);
  const [old, next] = [pair.primary, pair.replica];
  old.write('k1', 1);
  pair.tick();
  pair.deliver();
  next.store.entries.delete('k1');
  next.store.isPart = true;
  const [shard] = pair.topology.shards;
  const shards = [{ ...shard, epoch: 2, primary: next.life, replicas: [{ ...old.life, isInSync: false }] }];
  pair.topology = { ...pair.topology, shards };
  pair.agree({});
  pair.run(10);
  assert.deepEqual(old.copy.held, next.copy.held, 'both copies are complete again');
  return old.store.entries.has('k1');
}

testRule(
  ['part-goes-on', 'continue-beyond-takeover', 'keep-before-full-sync'],
  'after an incomplete copy was promoted, the other copy needs a full sync',
  () => {
    assert.equal(goesOnBehindPart(), false);
  },
);

/** A new epoch with the same primary. */
function renew(pair: Pair, learners: readonly Node[] = [...pair.nodes.values()]): void {
  const [shard] = pair.topology.shards;
  const shards = [{ ...shard, epoch: shard.epoch + 1 }];
  pair.topology = { ...pair.topology, version: pair.topology.version + 1, shards };
  for (const { copy } of learners) copy.learn(pair.topology, pair.clocks);
}

/** For how long a primary writes without its silent replica, over several epochs, in ms. */
function writesWithoutReplica(): number {
  const pair = new Pair();
  pair.agree({ isInSync: true });
  pair.run(10);
  let writesMs = 0;
  for (let round = 0; round < 120; round++) {
    if (round % 40 === 39) renew(pair);
    pair.tick();
    pair.letters.length = 0;
    if (pair.primary.copy.mayWrite(pair.clocks)) writesMs += 50;
  }
  return writesMs;
}

testRule(
  'unheard-in-epoch',
  'a silent replica lacks at most the writes of one second, over any number of epochs',
  () => {
    assert.ok(writesWithoutReplica() <= 1_000);
  },
);

test('a primary that learns of its epoch later than its replica may write as soon as the replica has answered', () => {
  const pair = new Pair();
  pair.agree({ isInSync: true });
  pair.run(10);
  renew(pair, [pair.replica]);
  pair.tick();
  pair.deliver();
  pair.primary.copy.learn(pair.topology, pair.clocks);
  assert.equal(pair.primary.copy.mayWrite(pair.clocks), false);
  pair.tick();
  pair.deliver();
  pair.deliver();
  assert.equal(pair.primary.copy.mayWrite(pair.clocks), true);
});

test('a replica whose two attach messages are both answered soon attaches again', () => {
  const pair = new Pair();
  for (let round = 0; round < 6; round++) pair.tick();
  const attempts = pair.letters.splice(0).filter(({ message }) => message.kind === 'replication/attach');
  assert.equal(attempts.length, 2);
  pair.hand(attempts[0]);
  pair.primary.write('k1', 1);
  // The write of the first session arrives, so the second one begins before what is held.
  pair.tick();
  pair.deliver();
  pair.hand(attempts[1]);
  pair.deliver();
  const last = pair.primary.write('k1', 2);
  pair.run(10);
  assert.equal(pair.replica.copy.held?.offset, last);
});

test('the age of a copy does not depend on its role', () => {
  const pair = new Pair();
  const stale = (): number[] => [pair.primary, pair.replica].map(({ copy }) => copy.staleMs(pair.clocks));
  assert.deepEqual(
    stale(),
    [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY],
    'neither copy was ever complete',
  );
  pair.run(10);
  const [own, behind] = stale();
  assert.equal(own, 0);
  assert.ok(behind <= 150, 'the replica receives a message of its primary each 100 ms');
  pair.nowMs += 3_000;
  assert.deepEqual(stale(), [3_000, behind + 3_000]);
  const [shard] = pair.topology.shards;
  const [primary, replicas] = [shard.replicas[0], [{ ...(shard.primary as NodeLife), isInSync: true }]];
  pair.topology = { ...pair.topology, shards: [{ ...shard, epoch: 2, primary, replicas }] };
  pair.agree({ isInSync: false });
  assert.deepEqual(stale(), [3_000, behind + 3_000], 'the promoted replica has no lease yet');
});

testRule(
  'current-without-lease',
  'the data of a replica ages like that of its primary, which has lost its lease but still sends',
  () => {
    const pair = new Pair();
    for (let round = 0; round < 100; round++) {
      pair.holdsLease = round < 20;
      pair.tick();
      pair.deliver();
    }
    assert.ok(pair.replica.copy.staleMs(pair.clocks) >= 4_000);
  },
);

testRule(
  'stale-copy-promoted',
  'if the shard starts empty, the new primary clears copies of the earlier history',
  () => {
    const pair = new Pair();
    pair.primary.write('k1', 1);
    pair.run(10);
    const { copy, store, life } = pair.replica;
    assert.equal(store.entries.size, 1);
    const [shard] = pair.topology.shards;
    const shards = [{ ...shard, epoch: 2, beganEpoch: 2, primary: life, replicas: [] }];
    copy.learn({ ...pair.topology, version: pair.topology.version + 1, shards }, pair.clocks);
    assert.deepEqual([copy.role, store.entries.size, copy.held?.offset], ['primary', 0, 0]);
  },
);

test('writes wait while half of the backlog is unsent to a connected replica, until only a quarter is', () => {
  const pair = new Pair();
  pair.run(4);
  const { copy } = pair.primary;
  const isFull = (wasFull: boolean) => copy.isFull(pair.clocks, wasFull);
  for (let i = 0; i < 249; i++) pair.primary.write('k', i);
  assert.deepEqual([isFull(false), isFull(true)], [false, false]);
  pair.primary.write('k', 250);
  assert.deepEqual([isFull(false), isFull(true)], [false, true]);
  for (let i = 0; i < 250; i++) pair.primary.write('k', i);
  assert.equal(isFull(false), true);
  pair.tick();
  assert.equal(isFull(true), false, 'all writes are sent');
  for (let i = 0; i < 600; i++) pair.primary.write('k', i);
  pair.nowMs += 1_000;
  assert.equal(isFull(false), false, 'no write waits for a silent replica');
});

test('unsent writes are kept for a connected replica, but not for a silent one', () => {
  const pair = new Pair();
  pair.agree({ isInSync: true });
  pair.run(4);
  const { copy } = pair.primary;
  for (let i = 0; i < 3_000; i++) pair.primary.write('k', i);
  assert.equal(copy.backlog.count, 3_000);
  for (let round = 0; round < 20; round++) {
    pair.tick();
    pair.deliver();
    assert.ok(pair.replica.copy.held !== undefined, 'the replica needs no full sync');
  }
  assert.deepEqual([copy.confirmed, copy.backlog.count], [copy.held?.offset, 1_000]);
  for (let round = 0; round < 20; round++) pair.tick();
  for (let i = 0; i < 3_000; i++) pair.primary.write('k', i);
  assert.equal(copy.backlog.count, 1_000);
});

test('no write waits for a replica that attaches again and again', () => {
  const pair = new Pair();
  const waited: boolean[] = [];
  for (let round = 0; round < 60; round++) {
    pair.tick();
    for (const letter of pair.letters.splice(0)) if (letter.to === 'n01') pair.hand(letter);
    for (let i = 0; i < 1_000; i++) pair.primary.write('k', i);
    waited.push(pair.primary.copy.isFull(pair.clocks, true));
  }
  assert.ok(waited.includes(true), 'writes wait for a moment');
  assert.ok(!waited.slice(-30).includes(true), waited.join(' '));
});

test('writes wait until the next slice of a full sync is sent', () => {
  const pair = new Pair();
  for (let i = 0; i < 3000; i++) pair.primary.write(`k${i}`, i);
  pair.tick();
  pair.deliver();
  const { copy } = pair.primary;
  pair.primary.write('k1', 7);
  assert.equal(copy.isFull(pair.clocks, false), false);
  pair.nowMs += 10;
  assert.equal(copy.isFull(pair.clocks, false), true);
  pair.tick();
  pair.deliver();
  pair.tick();
  assert.equal(copy.isFull(pair.clocks, true), false);
});

test('a primary that is given another shard at the same epoch starts with the data of that shard', () => {
  const pair = new Pair();
  pair.primary.write('k1', 1);
  const { copy, store } = pair.primary;
  const [shard] = pair.topology.shards;
  const shards = [{ ...shard, id: shard.id + 1, beganEpoch: shard.epoch }];
  copy.learn({ ...pair.topology, version: pair.topology.version + 1, shards }, pair.clocks);
  assert.deepEqual([copy.role, copy.shard?.id, copy.held?.offset], ['primary', shard.id + 1, 0]);
  assert.equal(store.entries.size, 0);
});

test('a replica that stops leaves the set, is not added again, and serves no more reads', () => {
  const pair = new Pair();
  pair.agree({ isInSync: true });
  pair.run(10);
  const { copy } = pair.replica;
  assert.ok(Number.isFinite(copy.staleMs(pair.clocks)));
  const [change] = copy.retire();
  assert.equal(change?.kind, 'replica-out-of-sync');
  assert.equal(copy.staleMs(pair.clocks), Number.POSITIVE_INFINITY);
  pair.agree({ isInSync: false });
  pair.wishes.clear();
  pair.run(20);
  assert.deepEqual([...pair.wishes], []);
  assert.deepEqual(copy.retire(), [], 'the replica has left the set');
});
