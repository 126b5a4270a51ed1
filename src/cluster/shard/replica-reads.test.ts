/** Read leases of replicas. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { READ_LEASE_MS } from '../../base/index.js';
import { READ_LEASE_GRACE_MS } from '../lease/near-cache-read-leases.js';
import { Pair } from './pair.testkit.js';

function inSync(): Pair {
  const pair = new Pair();
  pair.agree({ isInSync: true });
  assert.equal(pair.replica.copy.hasReadLease(pair.clocks), false);
  pair.run(10);
  assert.ok(pair.replica.copy.hasReadLease(pair.clocks));
  return pair;
}

/** For how long this lasts while no message arrives, in steps of 50 ms. */
function lastsWhileCut(pair: Pair, lasts: () => boolean): number {
  const sinceMs = pair.nowMs;
  while (lasts()) {
    pair.tick();
    pair.letters.length = 0;
  }
  return pair.nowMs - sinceMs;
}

testRule(
  'replica-reads-since-receipt',
  'the read lease of a replica lasts from when it sent what its primary has answered',
  () => {
    const pair = inSync();
    // The answer waits somewhere.
    pair.tick();
    const late = pair.letters.splice(0);
    const sentMs = pair.nowMs;
    lastsWhileCut(pair, () => pair.nowMs < sentMs + READ_LEASE_MS);
    for (const letter of late) if (letter.to === 'n02') pair.hand(letter);
    assert.equal(pair.replica.copy.hasReadLease(pair.clocks), false);
  },
);

testRule(
  'readers-leave-at-once',
  'writes wait for a replica that left the in-sync set until its read lease is over',
  () => {
    const pair = inSync();
    const { copy } = pair.primary;
    pair.agree({ isInSync: false });
    const offset = pair.primary.write('k', 1);
    const readsMs = lastsWhileCut(pair, () => pair.replica.copy.hasReadLease(pair.clocks));
    assert.ok(readsMs > 0 && readsMs <= READ_LEASE_MS);
    assert.ok(copy.confirmed < offset);
    const waitsMs = readsMs + lastsWhileCut(pair, () => copy.confirmed < offset);
    assert.ok(waitsMs <= READ_LEASE_GRACE_MS + 50, `${waitsMs} ms`);
  },
);

test('writes do not wait for a replica that is about to stop once it has left the in-sync set', () => {
  const pair = inSync();
  pair.replica.copy.retire();
  assert.equal(pair.replica.copy.hasReadLease(pair.clocks), false);
  const offset = pair.primary.write('k', 1);
  pair.run(3);
  assert.ok(pair.primary.copy.confirmed < offset);
  pair.agree({ isInSync: false });
  assert.equal(pair.primary.copy.confirmed, offset);
});

test('a replica that receives nothing gets no further read lease, even if it is heard', () => {
  const pair = inSync();
  const { copy } = pair.primary;
  const offset = pair.primary.write('k', 1);
  for (let round = 0; round < 20; round++) {
    pair.tick();
    for (const letter of pair.letters.splice(0)) if (letter.to === 'n01') pair.hand(letter);
  }
  pair.agree({ isInSync: false });
  assert.equal(copy.confirmed, offset);
});

test('a new epoch ends the read lease of a replica', () => {
  const pair = inSync();
  const [shard] = pair.topology.shards;
  pair.topology = { ...pair.topology, shards: [{ ...shard, epoch: shard.epoch + 1 }] };
  pair.agree({});
  assert.equal(pair.replica.copy.hasReadLease(pair.clocks), false);
  pair.run(10);
  assert.ok(pair.replica.copy.hasReadLease(pair.clocks));
});
