import assert from 'node:assert/strict';
import { test } from 'vitest';
import { AddressSamples, AGREEING_ROUNDS, FIRST_PAUSE_MS, MAX_PAUSE_MS } from './address-samples.pure.js';

const [a, b] = ['a', 'b'].map((id) => ({ id, isReplica: false }));
const replica = { id: 'r', isReplica: true };
const proxy = { id: undefined, isReplica: false };

test('only a second primary splits an address, and only a replica moves at once', () => {
  const rounds = [
    { own: a, samples: [a, a], isSplit: false, move: undefined },
    { own: a, samples: [], isSplit: false, move: undefined },
    { own: a, samples: [replica, proxy], isSplit: false, move: undefined },
    { own: a, samples: [a, b], isSplit: true, move: undefined },
    { own: a, samples: [b], isSplit: true, move: undefined },
    { own: replica, samples: [replica, replica], isSplit: false, move: undefined },
    { own: replica, samples: [replica, a], isSplit: false, move: a },
    { own: replica, samples: [proxy], isSplit: false, move: proxy },
    { own: replica, samples: [a, b], isSplit: true, move: a },
  ];
  for (const round of rounds) {
    const address = new AddressSamples();
    const move = address.record(round.own, round.samples);
    assert.deepEqual({ ...round, move, isSplit: address.isSplit }, round);
  }
});

test('a split ends when enough rounds in a row agree, and the client then follows the address', () => {
  for (const last of [a, b]) {
    const address = new AddressSamples();
    for (let i = 0; i < AGREEING_ROUNDS; i++) address.record(a, [a, a]);
    for (const interruption of [[a, b], [], [a, b]]) {
      address.record(a, interruption);
      for (let i = 1; i < AGREEING_ROUNDS; i++) assert.equal(address.record(a, [last, last]), undefined);
      assert.ok(address.isSplit);
    }
    assert.equal(address.record(a, [last, last]), last === a ? undefined : b);
    assert.ok(!address.isSplit);
  }
});

test('rounds become rare while nothing is wrong', () => {
  const address = new AddressSamples();
  for (let i = 0; i < 10; i++) address.record(a, [a, a]);
  assert.equal(address.pauseMs, MAX_PAUSE_MS);
  address.record(a, [a, b]);
  assert.equal(address.pauseMs, FIRST_PAUSE_MS);
});
