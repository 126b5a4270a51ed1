// @runs in the background
import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { Block, Random } from '../../../base/index.js';
import { allKeysPolicies } from '../../../store/index.js';
import { verifyStore } from '../../../store/store-checks.testkit.js';
import { ReplicatedPair } from '../replicated-pair.testkit.js';
import { assertSame, keysByUse } from './stores.testkit.js';

const MIB = 2 ** 20;
const START_MS = 1_800_000_000_000;
const EQUAL = { primaryBytes: 2 * MIB, replicaBytes: 2 * MIB };

function verify(pair: ReplicatedPair): void {
  for (const { store } of pair.members) verifyStore(store);
}

for (const policy of ['lru', 's3fifo', 'changing'] as const)
  test(`a replica gets in sync while its primary reads, writes, deletes, expires and evicts (${policy})`, () => {
    const pair = new ReplicatedPair({
      primaryBytes: 2 * MIB,
      replicaBytes: 4 * MIB,
      eviction: policy === 'lru' ? policy : 's3fifo',
    });
    const random = new Random(1);
    const { primary, replica } = pair;
    const write = (): void => {
      const key = `k${random.below(3000)}`;
      const now = primary.node.clock.wallMs();
      if (policy === 'changing' && random.below(20) === 0)
        primary.store.eviction = allKeysPolicies[random.below(2)];
      primary.read(`k${random.below(600)}`);
      if (random.below(5) === 0) primary.delete(key);
      else
        primary.set(key, 'v'.repeat(random.below(4000)), random.below(3) === 0 ? now + random.below(400) : 0);
    };
    pair.isConnected = false;
    for (let i = 0; i < 3000; i++) write();
    pair.isConnected = true;
    pair.run(400, () => {
      for (let i = 0; i < 10; i++) write();
    });
    assert.ok(pair.isInSync);
    pair.run(20);
    assert.ok(
      primary.store.stats.evicted > 0 && primary.store.stats.expired > 0,
      'the primary has evicted and expired entries',
    );
    assertSame(replica.store, primary.store, 'both have the same data');
    assert.equal(replica.shardStore.dropped + replica.store.stats.evicted + replica.store.stats.expired, 0);
    verify(pair);
  });

for (const eviction of allKeysPolicies)
  test(`a replica with as much memory as its primary holds everything, whatever the sizes (${eviction})`, () => {
    const random = new Random(2);
    const pair = new ReplicatedPair({ ...EQUAL, eviction });
    const { primary, replica } = pair;
    // Waves of different sizes leave half-filled pages behind.
    const wave = (): void => {
      const most = [40, 120, 250, 700, 3000, 20_000][random.below(6)] as number;
      for (let bytes = 0; bytes < MIB / 2; ) {
        const length = random.below(most);
        bytes += length + 60;
        primary.set(`k${random.below(20_000)}`, 'v'.repeat(length));
        if (bytes % 32 === 0) pair.run(1);
      }
    };
    pair.isConnected = false;
    for (let i = 0; i < 8; i++) wave();
    pair.isConnected = true;
    pair.run(200);
    assertSame(replica.store, primary.store, 'after a full sync the replica has the same data');
    for (let i = 0; i < 8; i++) wave();
    pair.run(200);
    assert.ok(primary.store.stats.evicted > 1000, 'the primary is full');
    assertSame(replica.store, primary.store, 'the replica has the same data');
    assert.equal(replica.shardStore.dropped, 0);
    assert.ok(replica.store.usedBytes <= replica.store.maxBytes, 'the replica stays within its memory limit');
    verify(pair);
  });

test('under volatile-lru, a replica holds everything up to the write that its primary refuses', () => {
  const pair = new ReplicatedPair({ ...EQUAL, eviction: 'volatile-lru' });
  const { primary, replica } = pair;
  for (let i = 0; !primary.store.staysFull(); i++) {
    primary.set(`k${i}`, 'v'.repeat(i % 700), i % 3 === 0 ? 0 : START_MS + 3_600_000);
    if (i % 50 === 0) pair.run(1);
  }
  pair.run(20);
  assert.ok(primary.store.stats.evicted > 1000, 'the primary has evicted the keys with a TTL');
  assertSame(replica.store, primary.store, 'the replica has the same data');
  assert.equal(replica.shardStore.dropped, 0);
  const keys = primary.store.count(0);
  pair.handOver();
  pair.run(20);
  assert.deepEqual([replica.store.count(0), primary.store.count(0)], [keys, keys]);
  verify(pair);
});

test('under volatile-lru, a replica keeps the keys without a TTL even if they exceed its limit', () => {
  const pair = new ReplicatedPair({ primaryBytes: 4 * MIB, replicaBytes: 2 * MIB, eviction: 'volatile-lru' });
  const { primary, replica } = pair;
  for (let i = 0; i < 3_000; i++) primary.set(`k${i}`, 'v'.repeat(1_000));
  pair.run(200);
  assertSame(replica.store, primary.store, 'the replica has the same data');
  pair.handOver();
  assert.ok(replica.store.staysFull(), 'as a primary, it refuses writes');
  verify(pair);
});

test('a value larger than the backlog does not disconnect replicas, nor make them evict other keys', () => {
  const pair = new ReplicatedPair({ primaryBytes: 8 * MIB, replicaBytes: 8 * MIB });
  const { primary, replica } = pair;
  for (let i = 0; i < 9000; i++) primary.set(`k${i}`, 'v'.repeat(1000));
  pair.run(400);
  assert.ok(primary.store.stats.evicted > 0, 'the primary is full');
  for (let round = 0; round < 3; round++) {
    const before = replica.read('k8999');
    assert.ok(primary.set('large', Block.ofLength((5 * MIB) / 4)));
    primary.set('behind', 'it');
    pair.run(5);
    assert.ok(before && replica.read('k8999'), 'the replica does not start from an empty store again');
    pair.run(50);
  }
  assert.equal(replica.shardStore.dropped, 0);
  assertSame(replica.store, primary.store, 'the replica has the same data');
});

for (const [writtenMib, fullSyncs] of [
  [10, 0],
  [40, 1],
])
  test(`a transaction that writes ${writtenMib} MiB to one key of a small primary evicts nothing`, () => {
    const pair = new ReplicatedPair({ primaryBytes: 8 * MIB, replicaBytes: 8 * MIB });
    const { primary, replica } = pair;
    for (let i = 0; i < 100; i++) primary.set(`k${i}`, 'v');
    pair.run(40);
    const clear = vi.spyOn(replica.shardStore, 'clear');
    const value = Block.ofLength(MIB);
    primary.shardStore.beginAtomic();
    primary.delete('k0');
    for (let i = 0; i < writtenMib; i++) primary.set('large', value);
    primary.shardStore.endAtomic();
    primary.shardStore.flush();
    assert.ok(primary.copy.backlog.bytes < 19 * MIB, 'the backlog is bounded');
    const { offset } = primary.shardStore;
    primary.set('later', 'v');
    pair.run(150, () => {
      if (pair.isInSync && primary.copy.confirmed >= offset) assert.equal(replica.read('k0'), false);
    });
    assert.deepEqual(
      [primary.store.stats.evicted, clear.mock.calls.length, pair.isInSync],
      [0, fullSyncs, true],
    );
    assertSame(replica.store, primary.store, 'the replica has the same data');
  });

test('a replica with less memory drops its oldest entries, logs a warning, and has no data that its primary lacks', () => {
  const pair = new ReplicatedPair({ primaryBytes: 6 * MIB, replicaBytes: 2 * MIB });
  const { primary, replica } = pair;
  for (let i = 0; i < 3000; i++) primary.set(`k${i}`, `v${i}`.repeat(200));
  const large = Block.ofLength(3 * MIB);
  assert.ok(primary.set('large', large));
  pair.run(400);
  assert.ok(pair.isInSync, 'the replica is in sync');
  assert.ok(replica.shardStore.dropped > 0);
  assert.equal(replica.read('large'), false, 'the replica lacks a value that is larger than its memory');
  assert.deepEqual(
    pair.logged.map((line) => /less memory than its primary/.test(line)),
    [true],
    'the warning is logged once',
  );
  const kept = keysByUse(replica.store);
  const expected = keysByUse(primary.store).filter((key) => key !== 'large');
  assert.deepEqual(kept, expected.slice(-kept.length), 'the replica has dropped the oldest entries');
  verify(pair);
});

test('entries that a replica dropped are gone when it is promoted, and do not return with the next primary', () => {
  const pair = new ReplicatedPair({ primaryBytes: 6 * MIB, replicaBytes: 2 * MIB });
  const [large, small] = pair.members;
  for (let i = 0; i < 3000; i++) large.set(`k${i}`, 'v'.repeat(1000));
  pair.run(400);
  assert.deepEqual(
    [large.read('k0'), small.read('k0')],
    [true, false],
    'the smaller replica has dropped an entry',
  );
  pair.handOver();
  assert.equal(pair.primary, small);
  small.delete('k0');
  pair.run(400);
  assert.ok(pair.isInSync, 'the replica that had more entries got a full sync');
  pair.handOver();
  assert.equal(large.read('k0'), false);
  assertSame(large.store, small.store, 'both have the same data');
  pair.run(40);
  assert.ok(pair.isInSync);
  verify(pair);
});

test('memory that a replica uses for its own clients does not reduce the room for its copy', () => {
  const pair = new ReplicatedPair(EQUAL);
  const { primary, replica } = pair;
  vi.spyOn(replica.node.tracking, 'usedBytes', 'get').mockImplementation(() => MIB);
  replica.node.accountExternalBytes();
  for (let i = 0; i < 4000; i++) primary.set(`k${i}`, 'v'.repeat(1000));
  pair.run(200);
  assert.ok(primary.store.stats.evicted > 0, 'the primary is full');
  assertSame(replica.store, primary.store, 'both have the same data');
  pair.handOver();
  assert.ok(replica.store.externalBytes > MIB, 'a primary counts the memory for its clients');
});

test('the changes of a transaction are sent even if a read within the transaction closed their group', () => {
  const pair = new ReplicatedPair(EQUAL);
  const { primary, replica } = pair;
  for (const key of ['gone', 'read']) primary.set(key, 'v');
  pair.run(100);
  const { shardStore } = primary;
  shardStore.takesReads = () => false;
  primary.set('before', 'v');
  shardStore.beginAtomic();
  primary.delete('gone');
  // So much moves to the next block that the first read has no room.
  primary.set('large', 'v'.repeat(16_360));
  for (let i = 0; i < 40; i++) primary.read('read');
  const { offset } = shardStore;
  shardStore.endAtomic();
  shardStore.flush();
  assert.equal(shardStore.offset, offset, 'the offset covers all changes of the transaction');
  pair.run(5);
  assertSame(replica.store, primary.store, 'the replica has the whole transaction');
});

test('a replica hides expired entries, and keeps them until the primary removes them', () => {
  const pair = new ReplicatedPair(EQUAL);
  const { primary, replica } = pair;
  pair.run(40);
  primary.set('k', 'v', primary.node.clock.wallMs() + 100);
  primary.set('other', 'v');
  pair.run(1);
  assert.ok(replica.read('k'));
  pair.isConnected = false;
  pair.run(10);
  assert.equal(replica.read('k'), false, 'the replica hides the expired entry');
  assert.equal(replica.store.random(0) !== 0, true, 'the replica still finds other keys');
  for (let i = 0; i < 10; i++)
    assert.equal(
      replica.store.expireSome(() => false),
      0,
    );
  assert.equal(replica.store.count(0), 2, 'the expired entry is still in memory');
  pair.isConnected = true;
  pair.run(100);
  assert.equal(primary.read('k'), false);
  pair.run(5);
  assert.equal(replica.store.count(0), 1, 'the replica removes the entry when the primary has');
  verify(pair);
});

test('a primary publishes keyspace events for its keys, and its replica does not repeat them', () => {
  const pair = new ReplicatedPair(EQUAL);
  const { primary, replica } = pair;
  pair.run(40);
  const told = pair.members.map(({ node: { keyspace } }) => {
    const names: string[] = [];
    keyspace.events.publisher = {
      hasSubscribers: true,
      publishSoon: () => keyspace.events.publish((_, name) => names.push(name)),
    };
    keyspace.events.parse('KA')?.();
    return names;
  });
  primary.set('k', 'v', primary.node.clock.wallMs() + 100);
  pair.run(100);
  assert.equal(replica.store.count(0), 0, 'the expired entry is removed on both nodes');
  assert.deepEqual(told, [['expired'], []]);
});

test('a promoted replica expires and evicts entries, and the old primary follows it', () => {
  const pair = new ReplicatedPair(EQUAL);
  const [first, second] = pair.members;
  pair.run(40);
  first.set('mortal', 'v', first.node.clock.wallMs() + 200);
  first.set('k', 'first');
  pair.run(5);
  pair.handOver();
  assert.equal(pair.primary, second);
  second.set('k', 'second');
  second.delete('nothing');
  pair.run(60);
  assert.ok(pair.isInSync, 'the old primary continues with its data');
  assert.equal(second.store.stats.expired, 1, 'the new primary has removed the expired entry');
  assert.equal(first.store.stats.expired, 0);
  assertSame(first.store, second.store, 'both have the same data');
  assert.ok(
    first.shardStore.accountedBytes < second.shardStore.accountedBytes,
    'a primary keeps some memory free',
  );
  verify(pair);
});

test('after a handover under S3-FIFO, the old primary has room for all keys of the new one', () => {
  const pair = new ReplicatedPair({ ...EQUAL, eviction: 's3fifo' });
  const [first, second] = pair.members;
  let written = 0;
  const scan = (): void => {
    for (let i = 0; i < 400; i++) pair.primary.set(`${written++}`, '');
  };
  pair.run(150, scan);
  assert.ok(first.store.stats.evicted > 0);
  pair.run(20);
  pair.handOver();
  second.store.eviction = 'lru';
  pair.run(5, scan);
  pair.run(20);
  assertSame(first.store, second.store, 'both have the same data');
  assert.equal(first.shardStore.dropped, 0);
  verify(pair);
});

test('all changes of one event are sent as one write', () => {
  const pair = new ReplicatedPair(EQUAL);
  const { primary } = pair;
  pair.run(40);
  const before = primary.shardStore.offset;
  for (let i = 0; i < 100; i++) primary.read(`k${i % 10}`);
  let opened = 0;
  primary.shardStore.onChanged = () => opened++;
  for (let i = 0; i < 100; i++) primary.set(`k${i}`, 'v');
  assert.equal(primary.shardStore.offset, before + 1);
  assert.equal(opened, 1, 'only the first change is announced');
  pair.run(3);
  assert.equal(primary.shardStore.offset, before + 1);
  assert.equal(primary.copy.confirmed, before + 1);
});

test('keys that are read on a primary are evicted last on its replica', () => {
  const pair = new ReplicatedPair({ primaryBytes: 4 * MIB, replicaBytes: 4 * MIB });
  const { primary, replica } = pair;
  const random = new Random(3);
  for (let i = 0; i < 5000; i++) primary.set(`k${i}`, 'v'.repeat(100));
  for (let i = 0; i < 5000; i++) primary.read(`k${random.below(2000)}`);
  pair.run(40);
  assert.ok(pair.isInSync);
  assert.deepEqual(keysByUse(replica.store), keysByUse(primary.store), 'a full sync keeps the order of use');
  const hot = (): void => {
    for (let i = 0; i < 200; i++) primary.read(`k${random.below(500)}`);
  };
  const { offset } = primary.shardStore;
  const coldest = (member: typeof primary): string[] => keysByUse(member.store).slice(0, 4000);
  const isHot = (key: string): boolean => Number(key.slice(1)) < 500;
  for (let i = 5000; i < 9000; i++) primary.set(`k${i}`, 'v'.repeat(100));
  pair.run(200, hot);
  const cold = coldest(replica).filter(isHot).length;
  assert.ok(cold < 50, `${cold} of 500 keys that are read all the time are among the least recently used`);
  assert.ok(primary.shardStore.offset > offset);
  assertSame(replica.store, primary.store, 'replicated reads change no data');
});

test('if a part of a long value changes, only that part is sent', () => {
  const pair = new ReplicatedPair({ primaryBytes: 8 * MIB, replicaBytes: 8 * MIB });
  const { primary, replica } = pair;
  primary.set('k', 'v'.repeat(MIB));
  pair.run(40);
  const { bytes } = primary.copy.backlog;
  primary.setPart('k', MIB + 10, 'end');
  primary.setPart('k', 5, 'begin');
  pair.run(3);
  assert.ok(primary.copy.backlog.bytes < bytes + 1000);
  assertSame(replica.store, primary.store, 'the replica has the same value');
  primary.setPart('k', 0, 'w'.repeat(MIB));
  pair.run(3);
  assertSame(replica.store, primary.store, 'the replica has the same value');
});

test('if only the lifetimes of a value change, only these are sent', () => {
  const pair = new ReplicatedPair({ primaryBytes: 8 * MIB, replicaBytes: 8 * MIB });
  const { primary, replica } = pair;
  primary.set('k', 'v'.repeat(MIB));
  pair.run(40);
  const { bytes } = primary.copy.backlog;
  const now = primary.node.clock.wallMs();
  for (const expiry of [now + 60_000, 0, now + 120_000]) {
    primary.setLifetimes('k', expiry, now + 1000);
    pair.run(3);
    assertSame(replica.store, primary.store, 'the replica has the same value');
  }
  primary.set('k', 'w'.repeat(200));
  primary.setLifetimes('k', now + 60_000, now);
  pair.run(3);
  assertSame(
    replica.store,
    primary.store,
    'the replica has the same value if it was written and got a lifetime in one group',
  );
  assert.ok(primary.copy.backlog.bytes < bytes + 1000);
  verify(pair);
});

test('a change to a part of a key that the replica does not have yet is ignored; the key comes with a later slice', () => {
  const pair = new ReplicatedPair({ primaryBytes: 8 * MIB, replicaBytes: 8 * MIB, windowBytes: 1000 });
  const { primary, replica } = pair;
  for (let i = 0; i < 200; i++) primary.set(`k${i}`, 'v'.repeat(2000));
  let place = 0;
  pair.run(60, () => {
    for (let i = 0; i < 200; i += 7) primary.setPart(`k${i}`, ++place % 3000, 'part');
    for (let i = 0; i < 200; i += 9)
      primary.setLifetimes(`k${i}`, START_MS + 1e6 + ++place, START_MS + place);
  });
  pair.run(10);
  assert.ok(pair.isInSync);
  assertSame(replica.store, primary.store, 'the replica has the same values');
});

test('a value larger than the backlog is replicated, and its memory is counted meanwhile', () => {
  const pair = new ReplicatedPair({ primaryBytes: 8 * MIB, replicaBytes: 8 * MIB });
  const { primary, replica } = pair;
  pair.run(40);
  const before = primary.shardStore.accountedBytes;
  primary.set('large', Block.ofLength(2 * MIB));
  pair.run(3);
  assertSame(replica.store, primary.store, 'both nodes have the large value');
  assert.ok(primary.shardStore.accountedBytes > before + MIB);
  primary.set('k', 'v');
  pair.run(3);
  assert.equal(primary.shardStore.accountedBytes, before);
  verify(pair);
});

test('a replica has the tags of its primary: what they deleted stays deleted when it takes over', () => {
  const pair = new ReplicatedPair(EQUAL);
  pair.run(50);
  const { primary } = pair;
  const { store, leases } = primary.node;
  const fill = (key: string, tag: string, expiry: number): void => {
    const value = { value: Block.of('v'), at: 0, length: 1, expiry, freshUntil: 0, loadMs: 5 };
    leases.table.put(0, Block.of(key), 0, key.length, { ...value, isAbsent: false, tags: [Block.of(tag)] });
    primary.node.keyspace.changed(undefined, 0, Block.of(key), 0, key.length);
  };
  fill('a', 'red', store.now + 60_000);
  fill('b', 'blue', store.now + 60_000);
  pair.run(5);
  const changed = vi.spyOn(pair.replica.node.keyspace, 'changed');
  fill('a', 'red', store.now + 600_000);
  fill('b', 'blue', 0);
  pair.run(5);
  assertSame(pair.replica.store, store, 'the replica has the tagged values, and the lifetimes of the tags');
  assert.equal(changed.mock.calls.length, 2, 'its clients are notified of the values, but not of the tags');
  store.remove(store.find(0, Block.of('red'), 0, 3));
  primary.node.keyspace.changed(undefined, 0, Block.of('red'), 0, 3);
  pair.run(5);
  pair.handOver();
  pair.run(50);
  assert.notEqual(pair.primary, primary);
  const find = (key: string): boolean => pair.primary.store.find(0, Block.of(key), 0, key.length) !== 0;
  assert.deepEqual([find('a'), find('b')], [false, true]);
});
