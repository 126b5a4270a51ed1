import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { Pair } from './pair.testkit.js';

testRule(
  'join-before-counted',
  'a replica joins the in-sync set during steady writes, and has all acknowledged ones',
  () => {
    const pair = new Pair();
    let last = 0;
    let acknowledged = 0;
    for (let round = 0; round < 20 && !pair.wishes.has('replica-in-sync'); round++) {
      // A write is always on its way when the primary looks.
      last = pair.primary.write('k1', round);
      acknowledged = Math.max(acknowledged, pair.primary.copy.confirmed);
      pair.tick();
      last = pair.primary.write('k2', round);
      acknowledged = Math.max(acknowledged, pair.primary.copy.confirmed);
      pair.deliver();
    }
    assert.ok(pair.wishes.has('replica-in-sync'), 'the primary asked to add the replica');
    assert.ok(
      (pair.replica.copy.held?.offset ?? 0) >= acknowledged,
      'the replica has all acknowledged writes',
    );
    assert.ok(pair.primary.copy.confirmed < last, 'later writes are not acknowledged without the replica');
  },
);

test('writes do not wait for a replica that fell behind before it was added to the set', () => {
  const pair = new Pair();
  for (let round = 0; round < 4; round++) {
    pair.tick();
    pair.deliver();
    pair.primary.write('k1', round);
    pair.deliver();
  }
  // The first request was lost, a further one is void, and nothing arrives from here on.
  pair.agree({ isInSync: false });
  pair.wishes.clear();
  const offset = pair.primary.write('k1', 9);
  for (let round = 0; round < 20; round++) {
    pair.tick();
    pair.letters.length = 0;
  }
  assert.equal(pair.primary.copy.confirmed, offset, 'the write is acknowledged without the replica');
  assert.ok(pair.primary.copy.mayWrite(pair.clocks));
});

test('writes wait for a replica that is behind but answers, not for a silent one', () => {
  const waits = (isHeard: boolean): boolean[] => {
    const pair = new Pair();
    pair.agree({ isInSync: true });
    pair.run(4);
    pair.primary.write('k1', 1);
    return Array.from({ length: 12 }, () => {
      pair.tick();
      // The replica answers, but lacks the write.
      for (const letter of pair.letters.splice(0)) if (isHeard && letter.to === 'n01') pair.hand(letter);
      return pair.primary.copy.isFull(pair.clocks, false);
    });
  };
  const heard = waits(true);
  assert.deepEqual([heard[0], heard.at(-1)], [false, true]);
  assert.ok(!waits(false).includes(true));
});

test('writes do not wait for a replica that has everything, even if the primary reads its answers late', () => {
  const pair = new Pair();
  pair.agree({ isInSync: true });
  pair.run(4);
  for (let round = 0; round < 3; round++) {
    const offset = pair.primary.write('k1', round);
    pair.run(1);
    pair.nowMs += 400;
    pair.deliver();
    assert.equal(pair.primary.copy.confirmed, offset);
    assert.equal(pair.primary.copy.isFull(pair.clocks, true), false);
  }
});

test('a primary asks a member that needs a full sync to leave the set, but not for ever', () => {
  const pair = new Pair();
  const { life } = pair.replica;
  pair.agree({ isInSync: true });
  pair.primary.write('k1', 1);
  pair.nodes.delete('n02');
  const held = { epoch: 1, offset: 7 };
  const message = { kind: 'replication/attach', shard: 1, epoch: 1, held, replicaMs: 0 } as const;
  pair.hand({ from: life, to: 'n01', message });
  pair.tick();
  assert.ok(pair.wishes.has('replica-out-of-sync'));
  pair.agree({ isInSync: false });
  pair.wishes.clear();
  for (let round = 0; round < 40; round++) pair.tick();
  assert.equal(pair.wishes.size, 0, 'the replica has left the set, and is dead');
});

testRule('deaf-counts-out', 'a primary that is cut off does not remove its replicas from the set', () => {
  const wishesOf = (isCutOff: boolean): boolean => {
    const pair = new Pair();
    pair.run(10);
    pair.agree({ isInSync: true });
    if (isCutOff) pair.cutOffSinceMs = pair.nowMs;
    for (let round = 0; round < 40; round++) {
      pair.tick();
      pair.letters.length = 0;
    }
    return pair.wishes.has('replica-out-of-sync');
  };
  assert.equal(wishesOf(false), true, 'the replica is removed if voters answer and it does not');
  assert.equal(wishesOf(true), false);
});

/** A replica in sync that answers, but lacks the last write for that many ticks. */
function lagging(ticks: number): Pair {
  const pair = new Pair();
  pair.run(10);
  pair.agree({ isInSync: true });
  pair.primary.write('k1', 1);
  for (let round = 0; round < ticks; round++) {
    pair.tick();
    for (const letter of pair.letters.splice(0)) if (letter.to === 'n01') pair.hand(letter);
  }
  return pair;
}

test('replicas that answer a little later than the voters after a cut stay in the set', () => {
  const pair = lagging(0);
  const play = (rounds: number, isHeard: boolean): void => {
    for (let round = 0; round < rounds; round++) {
      pair.tick();
      if (isHeard) for (let way = 0; way < 4; way++) pair.deliver();
      else pair.letters.length = 0;
    }
  };
  play(10, true);
  for (let blip = 0; blip < 3; blip++) {
    pair.cutOffSinceMs = pair.nowMs;
    play(18, false);
    pair.cutOffSinceMs = undefined;
    play(10, false);
    play(10, true);
  }
  assert.equal(pair.wishes.has('replica-out-of-sync'), false);
  play(40, false);
  assert.equal(pair.wishes.has('replica-out-of-sync'), true, 'a replica that stays silent is removed');
});

test('a replica that was behind before a cut, as under load, stays in the set', () => {
  const pair = lagging(7);
  pair.cutOffSinceMs = pair.nowMs;
  for (let round = 0; round < 40; round++) {
    pair.tick();
    pair.letters.length = 0;
  }
  assert.equal(pair.wishes.has('replica-out-of-sync'), false);
});

test('a primary that was stopped gives its replicas time to answer', () => {
  const pair = lagging(0);
  for (const [pauseMs, rounds] of [
    [900, 5],
    [5_000, 1],
    [900, 5],
  ]) {
    pair.nowMs += pauseMs as number;
    for (let round = 0; round < (rounds as number); round++) {
      pair.tick();
      // To the replica, which attaches again, and back.
      for (let way = 0; way < 4; way++) pair.deliver();
    }
  }
  assert.equal(pair.wishes.has('replica-out-of-sync'), false);
});

test('a primary that is stopped again and again removes a dead replica, but no live one', () => {
  const wishesOut = (isDead: boolean): boolean => {
    const pair = lagging(0);
    if (isDead) pair.nodes.delete('n02');
    for (let round = 0; round < 20; round++) {
      pair.nowMs += 300;
      pair.tick();
      // Waiting messages are read only after the tick; the replica never stops.
      for (const letter of pair.letters.splice(0)) pair.hand(letter);
    }
    return pair.wishes.has('replica-out-of-sync');
  };
  assert.deepEqual([wishesOut(true), wishesOut(false)], [true, false]);
});

test('a replica that lacks the last write is removed before its primary has to refuse writes', () => {
  const pair = lagging(12);
  assert.equal(pair.wishes.has('replica-out-of-sync'), false);
  for (let round = 0; round < 4; round++) {
    pair.tick();
    for (const letter of pair.letters.splice(0)) if (letter.to === 'n01') pair.hand(letter);
  }
  assert.equal(pair.wishes.has('replica-out-of-sync'), true);
  assert.ok(pair.primary.copy.mayWrite(pair.clocks));
});
