// @runs in the background
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { SLOT_COUNT, textSlot } from '../../../base/index.js';
import type { SlotExport, SlotImport } from '../../../cluster/index.js';
import { evictionPolicies } from '../../../store/index.js';
import type { SlotSpan } from '../../../topology/index.js';
import { anyCommand } from '../../commands/any-command.testkit.js';
import { DirectClient, encodeAll } from '../../dispatch/direct-client.testkit.js';
import type { NodeRuntime } from '../../node-runtime.js';
import { collectionWrite } from '../replication/collection-writes.testkit.js';
import type { EffectGroup } from '../replication/effects.js';
import { ShardStore } from '../replication/shard-store.js';
import { assertSame, contentsOf, keysByUse, nodeOf } from '../replication/stores.testkit.js';
import { MoveStore } from './move-store.js';

const MEMORY_BYTES = 4 * 2 ** 20;
const ALL_SLOTS = [{ first: 0, last: SLOT_COUNT - 1 }];

const slotsWith = (...keys: string[]): SlotSpan[] =>
  keys.map((key) => ({ first: textSlot(key), last: textSlot(key) }));

/** A primary that serves all slots, and the store of its replica. */
class Shard {
  readonly node: NodeRuntime;
  readonly replica = nodeOf(2 * MEMORY_BYTES);
  readonly moves: MoveStore;
  onWrite: (group: EffectGroup) => void = () => {};
  readonly #shardStore: ShardStore;
  readonly #client: DirectClient;

  constructor() {
    this.node = nodeOf(MEMORY_BYTES);
    this.#shardStore = new ShardStore(this.node, 0);
    const replicaStore = new ShardStore(this.replica, 0);
    this.#shardStore.setRole((group) => {
      this.onWrite(group);
      replicaStore.apply(group);
    });
    this.moves = new MoveStore(this.node.store, this.#shardStore);
    this.#client = new DirectClient(this.node);
  }

  run(...commands: (readonly string[])[]): string {
    const replies = this.#client.send(encodeAll(...commands));
    this.#shardStore.flush();
    return replies;
  }

  keys(): string[] {
    assertSame(this.replica.store, this.node.store, 'the replica');
    this.node.store.verify();
    return keysByUse(this.node.store);
  }
}

/** Copies slots from one shard to the other, as far as the test lets it. */
class Copy {
  /** The bytes of the new writes that have been sent. */
  sentBytes = 0;
  readonly #export: SlotExport<EffectGroup>;
  readonly #import: SlotImport<EffectGroup>;

  constructor(source: Shard, target: Shard, ranges: readonly SlotSpan[]) {
    this.#export = source.moves.beginExport(ranges);
    this.#import = target.moves.beginImport();
    source.onWrite = (group) => {
      const selected = this.#export.select(group);
      for (const { length } of selected) this.sentBytes += length;
      this.#import.apply(selected);
    };
  }

  get progress(): number {
    return this.#export.progress;
  }

  walk(): void {
    for (let slice = this.#export.next(); slice !== undefined; slice = this.#export.next())
      this.#import.apply(slice);
  }
}

const fill = (key: string, value: string, ...options: string[]) => [
  'LEASE.FILL',
  key,
  '*',
  value,
  ...options,
];

test('the target gets the keys of the moving slots as they are, whatever happens before and after the walk', () => {
  const long = fc.tuple(fc.constant('SET'), fc.constantFrom('a', 'b', 'c'), fc.constant('x'.repeat(3_000)));
  const loaded = fc
    .constantFrom('a', 'b', 'c')
    .map((key) => fill(key, 'v', 'PX', '900', 'FRESH', '50', 'LOAD', '7'));
  const command = fc.oneof({ weight: 6, arbitrary: anyCommand(['0']) }, long, loaded);
  const commands = fc.array(
    command.filter(([name]) => name !== 'FLUSHDB'),
    { maxLength: 30, size: 'max' },
  );
  const [source, target] = [new Shard(), new Shard()];
  const property = fc.property(commands, commands, commands, (before, during, after) => {
    source.onWrite = () => {};
    for (const shard of [source, target]) shard.run(['FLUSHALL']);
    source.run(...before);
    const copy = new Copy(source, target, slotsWith('a', 'b'));
    source.run(...during);
    copy.walk();
    source.run(...after);
    const expected = [...contentsOf(source.node.store)].filter(([key]) => key === 'a' || key === 'b');
    assert.deepEqual(contentsOf(target.node.store), new Map(expected));
    assertSame(target.replica.store, target.node.store, 'the replica of the target');
  });
  const keepsTtl = [fill('a', 'v', 'PX', '900', 'FRESH', '50'), ['SET', 'a', 'w', 'KEEPTTL']];
  fc.assert(property, { numRuns: 40, examples: [[[], keepsTtl, []]] });
});

test('the target gets the members of collections, although a new TTL resends a key ahead of older changes', () => {
  const commands = fc.array(collectionWrite('a', 'b', 'c'), { maxLength: 30, size: 'max' });
  const [source, target] = [new Shard(), new Shard()];
  const property = fc.property(commands, commands, commands, (before, during, after) => {
    source.onWrite = () => {};
    for (const shard of [source, target]) shard.run(['FLUSHALL']);
    source.run(...before);
    const copy = new Copy(source, target, ALL_SLOTS);
    source.run(...during);
    copy.walk();
    source.run(...after);
    assertSame(target.node.store, source.node.store, 'the target');
    assertSame(target.replica.store, target.node.store, 'the replica of the target');
  });
  const parse = (text: string): string[][] => text.split(', ').map((command) => command.split(' '));
  const afterNewTtl = (before: string, after: string): [string[][], string[][], string[][]] => [
    parse(before),
    [],
    parse(`PEXPIRE a 900, ${after}`),
  ];
  const examples = [
    // The target's copy is empty for a moment.
    afterNewTtl('SADD a x y', 'SREM a x, SADD a x, SREM a y'),
    // The target's copy has a removed member again for a moment.
    afterNewTtl('ZADD a 1 x', 'ZADD a 2 y, ZINCRBY a 1 x, ZREM a y'),
    // The older change is meant for another type.
    afterNewTtl('HSET a x 1', 'HSET a y 2, DEL a, ZADD a 1 y'),
    afterNewTtl('SADD a x', 'SADD a y, SET a v'),
    afterNewTtl('SETRANGE a 3000 x', 'SETRANGE a 0 xyz, DEL a, SADD a x'),
  ];
  fc.assert(property, { numRuns: 60, examples });
});

test('a key whose TTL is extended survives, although the target has already removed its copy', () => {
  const [source, target] = [new Shard(), new Shard()];
  source.run(['SET', 'session', 'v', 'PX', '1'], fill('tagged', 'v', 'PX', '1', 'TAGS', '1', 'tag'));
  new Copy(source, target, ALL_SLOTS).walk();
  target.run(['DEL', 'session']);
  source.run(['PEXPIRE', 'session', '900'], ['PEXPIRE', 'tagged', '900']);
  assert.equal(target.run(['GET', 'session'], ['PTTL', 'session']), '$1\r\nv\r\n:900\r\n');
  assert.deepEqual(target.keys(), ['session']);
});

const MEMBERS = Array.from({ length: 1_000 }, (_, i) => `member:${i}`);

test('only the first of many changes of a TTL sends the value again', () => {
  const [source, target] = [new Shard(), new Shard()];
  source.run(['SADD', 'tag', ...MEMBERS], ['SET', 'session', MEMBERS.join()]);
  const copy = new Copy(source, target, ALL_SLOTS);
  copy.walk();
  for (let i = 0; i < 20; i++) {
    copy.sentBytes = 0;
    source.run(['SADD', 'tag', `${i}`], ['EXPIRE', 'tag', `${60 + i}`], ['EXPIRE', 'session', `${60 + i}`]);
    assert.ok(i === 0 || copy.sentBytes < 100, `${copy.sentBytes} bytes were sent`);
  }
  assertSame(target.node.store, source.node.store, 'the target');
});

test('a long value is sent again whenever its copy may expire before the new TTL arrives', () => {
  const shortenings = [
    [['PEXPIRE', 'key', '1']],
    [['SET', 'key', MEMBERS.join(), 'PX', '1']],
    [
      ['SET', 'key', 'v', 'PX', '1'],
      ['APPEND', 'key', MEMBERS.join()],
    ],
    [
      ['SADD', 'other', ...MEMBERS],
      ['PEXPIRE', 'other', '1'],
      ['RENAME', 'other', 'key'],
    ],
  ];
  const [source, target] = [new Shard(), new Shard()];
  new Copy(source, target, ALL_SLOTS).walk();
  for (const shortening of shortenings)
    for (const extension of [
      ['EXPIRE', 'key', '60'],
      ['PERSIST', 'key'],
    ]) {
      source.run(['DEL', 'key'], ['SADD', 'key', ...MEMBERS], ['EXPIRE', 'key', '60']);
      source.run(...shortening);
      target.run(['DEL', 'key']);
      source.run(extension);
      assertSame(target.node.store, source.node.store, 'the target');
    }
});

test('values with tags are not copied, and a write with tags deletes the copy of the previous value', () => {
  const [source, target] = [new Shard(), new Shard()];
  source.run(fill('tagged', 'v', 'TAGS', '1', 'tag'), fill('plain', 'v'), fill('later', 'old'));
  new Copy(source, target, ALL_SLOTS).walk();
  assert.deepEqual(target.keys().sort(), ['later', 'plain']);
  source.run(fill('later', 'new', 'TAGS', '1', 'other'), ['LEASE.EXPIRETAG', 'tag']);
  assert.deepEqual(target.keys(), ['plain']);
});

test("the target's own tags survive whatever happens to the same names at the source", () => {
  const [source, target] = [new Shard(), new Shard()];
  target.run(fill('own', 'v', 'TAGS', '2', 'tag', 'name'));
  source.run(fill('key', 'v', 'TAGS', '1', 'tag'), ['SET', 'name', 'v']);
  new Copy(source, target, slotsWith('tag', 'name')).walk();
  source.run(['LEASE.EXPIRETAG', 'tag'], ['LEASE.DELTAG', 'tag'], ['PEXPIRE', 'name', '1'], ['DEL', 'name']);
  assert.equal(target.run(['GET', 'own'], ['PTTL', 'name']), '$1\r\nv\r\n:-1\r\n');
});

for (const policy of evictionPolicies)
  test(`copies keep their order, and are evicted before the keys of the target (${policy})`, () => {
    const [source, target] = [new Shard(), new Shard()];
    source.node.store.eviction = target.node.store.eviction = policy;
    const keysOf = (prefix: string, count: number) =>
      Array.from({ length: count }, (_, i) => `${prefix}${i}`);
    const [own, copied] = [keysOf('own', 2_000), keysOf('copy', 2_000)];
    target.run(...own.map((key) => ['SET', key, 'v'.repeat(1_000)]));
    source.run(...copied.map((key) => ['SET', key, 'v'.repeat(1_000)]));
    const copy = new Copy(source, target, ALL_SLOTS);
    assert.equal(copy.progress, 0);
    copy.walk();
    assert.equal(copy.progress, 1);
    const keys = target.keys();
    const kept = keys.length - own.length;
    assert.ok(kept > 0 && kept < copied.length, `${kept} copies were kept`);
    assert.deepEqual(keys, [...copied.slice(-kept), ...own]);
  });

test('a sweep removes the keys of other slots from all copies of the shard, and keeps the tags', () => {
  const shard = new Shard();
  const foreign = Array.from({ length: 10_000 }, (_, i) => ['SET', `{foreign}${i}`, 'v']);
  shard.run(...foreign, fill('own', 'v', 'TAGS', '1', 'tag'), fill('deleted', 'v', 'TAGS', '1', 'gone'));
  shard.run(['LEASE.DELTAG', 'gone']);
  const sweep = shard.moves.beginSweep(slotsWith('own'));
  let steps = 1;
  while (sweep.next()) steps++;
  assert.ok(steps > 1, 'clients are served between the steps');
  assert.deepEqual(shard.keys().sort(), ['own', 'tag']);
  assert.equal(shard.run(['GET', 'own']), '$1\r\nv\r\n');
});
