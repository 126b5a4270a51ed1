// @runs in the background
/** Hashes, sets and sorted sets on their way from a primary to its replica, in encoded messages. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test, vi } from 'vitest';
import { Block, Random } from '../../../base/index.js';
import { allKeysPolicies } from '../../../store/index.js';
import { verifyStore } from '../../../store/store-checks.testkit.js';
import { DirectClient, encodeAll } from '../../dispatch/direct-client.testkit.js';
import { type Member, ReplicatedPair } from '../replicated-pair.testkit.js';
import { collectionWrite } from './collection-writes.testkit.js';
import { EffectWriter } from './effects.js';
import { assertSame, contentsOf } from './stores.testkit.js';

const MIB = 2 ** 20;
const EQUAL = { primaryBytes: 8 * MIB, replicaBytes: 8 * MIB };

function clientOf({ node }: Member): (...words: string[]) => string {
  const client = new DirectClient(node);
  return (...words) => client.send(encodeAll(words));
}

const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i));

/** Returns a function that executes this many random writes on the primary, spread over 150 keys. */
function writerOf(pair: ReplicatedPair): (count: number) => void {
  const random = new Random(1);
  const commands = fc.sample(collectionWrite('key:h', 'key:s', 'key:z'), { seed: 1, numRuns: 500 });
  const clients = pair.members.map(clientOf);
  return (count) => {
    const run = clients[pair.members.indexOf(pair.primary)];
    for (let i = 0; i < count; i++) {
      const suffix = random.below(50);
      run(
        ...commands[random.below(commands.length)].map((word) =>
          word.startsWith('key:') ? word + suffix : word,
        ),
      );
    }
  };
}

test('a change of one member replicates one member', () => {
  const pair = new ReplicatedPair({ ...EQUAL, backlogBytes: MIB });
  const { primary, replica } = pair;
  const run = clientOf(primary);
  const pairs = numbers(500).flatMap((number) => [number, number]);
  run('HSET', 'h', ...pairs);
  run('ZADD', 'z', ...pairs);
  for (const key of ['s', 'other']) run('SADD', key, ...pairs);
  pair.run(40);
  const commands = [
    ...['HSET h 1 longer', 'HSETNX h new v', 'HINCRBY h 2 100', 'HINCRBYFLOAT h 3 0.1', 'HDEL h 4'],
    ...['SREM s 1', 'SMOVE other s 1', 'SPOP s', 'ZINCRBY z 0.5 1', 'ZREM z 2', 'ZPOPMAX z'],
    ...['ZREMRANGEBYRANK z 5 5', 'ZREMRANGEBYSCORE z 9 9', 'EXPIRE z 100'],
    // These make each collection outgrow its index, so that it is rewritten.
    ...numbers(400).flatMap((i) => [`HSET h new${i} v`, `SADD s new${i}`, `ZADD z 1 new${i}`]),
  ];
  const append = vi.spyOn(primary.copy, 'append');
  for (const command of commands) {
    append.mockClear();
    assert.doesNotMatch(run(...command.split(' ')), /^-/);
    primary.shardStore.flush();
    const bytes = append.mock.calls.reduce((sum, [group]) => sum + group.length, 0);
    assert.ok(bytes > 0 && bytes < 80, `${command} sent ${bytes} bytes`);
  }
  pair.run(10);
  assertSame(replica.store, primary.store, 'the replica has the same members');
});

test('a large change of most of a collection replicates the whole value', () => {
  const run = clientOf(new ReplicatedPair(EQUAL).primary);
  run('SADD', 'set', 'first');
  const entry = vi.spyOn(EffectWriter.prototype, 'entry');
  run('SADD', 'set', ...numbers(1_100).map((number) => number.padEnd(1_000)));
  const wholeValues = entry.mock.calls.length;
  entry.mockRestore();
  assert.equal(wholeValues, 1);
});

for (const eviction of allKeysPolicies)
  test(`a replica gets in sync while collections change, and can take over (${eviction})`, () => {
    const pair = new ReplicatedPair({ ...EQUAL, eviction });
    const { primary, replica } = pair;
    const write = writerOf(pair);
    write(1_500);
    let writesDuringSync = 0;
    pair.onDelivered = () => {
      if (!primary.shardStore.isSyncing || writesDuringSync >= 600) return;
      write(20);
      writesDuringSync += 20;
    };
    pair.run(40);
    assert.ok(writesDuringSync >= 100, `${writesDuringSync} writes met the full sync`);
    assert.ok(pair.isInSync);
    assertSame(replica.store, primary.store, 'after the full sync');
    pair.handOver();
    pair.run(100, () => write(5));
    pair.run(5);
    assertSame(primary.store, replica.store, 'after the hand-over');
    for (const { store } of pair.members) verifyStore(store);
  });

test('a replica with less memory has each collection either whole or not at all', () => {
  const pair = new ReplicatedPair({ primaryBytes: 16 * MIB, replicaBytes: 2 * MIB });
  const { primary, replica } = pair;
  const [run, write] = [clientOf(primary), writerOf(pair)];
  pair.run(40);
  for (const field of numbers(50)) {
    assert.equal(run('HSET', 'large', field, 'v'.repeat(50_000)), ':1\r\n');
    write(20);
    pair.run(2);
  }
  assert.ok(pair.isInSync && replica.shardStore.dropped > 0);
  const [all, kept] = [contentsOf(primary.store), contentsOf(replica.store)];
  assert.ok(kept.size > 0 && !kept.has('large'));
  for (const [key, entry] of kept) assert.equal(entry, all.get(key), key);
  verifyStore(replica.store);
});

/** Returns a pair whose replica has dropped a set that grew, and a sorted set that arrived whole. */
function pairWithDroppedSets(): ReplicatedPair {
  const pair = new ReplicatedPair({ primaryBytes: 16 * MIB, replicaBytes: 2 * MIB });
  const run = clientOf(pair.primary);
  const members = numbers(30).map((number) => number.padEnd(50_000));
  pair.run(40);
  for (const member of members) run('SADD', 'set', member);
  run('ZADD', 'sorted', ...members.flatMap((member) => ['1', member]));
  run('SET', 'small', 'v');
  pair.run(40);
  return pair;
}

test('a replica counts the sets for which it has no room, and gets them back when it has more memory', () => {
  const pair = pairWithDroppedSets();
  const { node, store, shardStore } = pair.replica;
  assert.deepEqual([node.stats.evictedSets, node.stats.evictedSortedSets, store.stats.evicted], [1, 1, 2]);
  const clear = vi.spyOn(shardStore, 'clear');
  pair.onDelivered = () => assert.ok(!pair.isInSync || pair.replica.read('small'));
  for (const bytes of [2.1 * MIB, 16 * MIB, 32 * MIB]) {
    node.setMaxMemory(Math.floor(bytes));
    pair.run(100);
    assert.ok(pair.isInSync);
  }
  assert.equal(clear.mock.calls.length, 2, 'each increase causes one full sync, until everything fits');
  assertSame(store, pair.primary.store, 'the replica has the sets');
});

test('a replica that has asked for a full sync can take over with its data until the sync begins', () => {
  const pair = pairWithDroppedSets();
  const { replica } = pair;
  replica.node.setMaxMemory(16 * MIB);
  pair.run(1);
  pair.handOver();
  pair.run(100);
  assert.ok(pair.primary === replica && replica.read('small') && pair.isInSync);
});

test('a replica with as much memory as its full primary holds all collections', () => {
  const pair = new ReplicatedPair({ primaryBytes: 4 * MIB, replicaBytes: 4 * MIB });
  const { primary, replica } = pair;
  const run = clientOf(primary);
  const random = new Random(4);
  const fields = (): string[] => numbers(1 + random.below(100)).map(() => String(random.below(1_500)));
  pair.run(40);
  let strings = 0;
  const lengthOn = ({ store }: Member): number => store.valueLength(store.peek(0, Block.of('h'), 0, 1));
  pair.run(150, () => {
    if (strings > 0)
      assert.ok(lengthOn(replica) < 1.25 * lengthOn(primary), 'the replica keeps no more dead records');
    run('HSET', 'h', ...fields().flatMap((field) => [field, 'v'.repeat(random.below(200))]));
    run('HDEL', 'h', ...fields());
    for (let i = 0; i < 40; i++) primary.set(`k${strings++}`, 'v'.repeat(1_000));
  });
  pair.run(5);
  assert.ok(primary.store.stats.evicted > 0, 'the primary is full');
  assert.equal(replica.shardStore.dropped, 0);
  assertSame(replica.store, primary.store, 'the replica has the same data');
});
