// @runs in the background
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Block, SLOT_COUNT, textSlot } from '../../../base/index.js';
import type { SlotExport, SlotImport, TagChangeKind } from '../../../cluster/index.js';
import { allKeysPolicies } from '../../../store/index.js';
import { verifyStore } from '../../../store/store-checks.testkit.js';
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

  constructor(memoryBytes = MEMORY_BYTES) {
    this.node = nodeOf(memoryBytes);
    this.#shardStore = new ShardStore(this.node, 0);
    const replicaStore = new ShardStore(this.replica, 0);
    this.#shardStore.setRole((group) => {
      this.onWrite(group);
      replicaStore.apply(group);
    });
    this.moves = new MoveStore(this.node, this.#shardStore);
    this.#client = new DirectClient(this.node);
  }

  run(...commands: (readonly string[])[]): string {
    const replies = this.#client.send(encodeAll(...commands));
    this.#shardStore.flush();
    return replies;
  }

  keys(): string[] {
    assertSame(this.replica.store, this.node.store, 'the replica');
    verifyStore(this.node.store);
    return keysByUse(this.node.store);
  }
}

/** Copies slots from one shard to the other, as far as the test lets it. */
class Copy {
  /** The bytes of the new writes that have been sent. */
  sentBytes = 0;
  isRefused: ((tag: string) => boolean) | undefined;
  readonly #source: Shard;
  readonly #export: SlotExport<EffectGroup>;
  readonly #import: SlotImport<EffectGroup>;

  constructor(source: Shard, target: Shard, ranges: readonly SlotSpan[]) {
    this.#source = source;
    this.#export = source.moves.beginExport(ranges, {
      send: (write) => this.#import.apply([write]),
    });
    this.#import = target.moves.beginImport(ranges);
    source.onWrite = (group) => {
      const selected = this.#export.select(group);
      for (const { length } of selected) this.sentBytes += length;
      this.#import.apply(selected, this.isRefused);
    };
  }

  get progress(): number {
    return this.#export.progress;
  }

  end(): void {
    this.#import.end();
  }

  /** Changes a tag at the source, and passes that on. */
  changeTag(tag: string, kind: TagChangeKind): void {
    this.#source.run([kind === 'delete' ? 'LEASE.DELTAG' : 'LEASE.EXPIRETAG', tag]);
    this.#import.apply(this.#export.passOn({ tag, kind, isChecked: true }));
  }

  /** Returns false if a slice did not fit. */
  walk(): boolean {
    for (let slice = this.#export.next(); slice !== undefined; slice = this.#export.next())
      if (!this.#import.apply(slice)) return false;
    return true;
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

test('the target gets the members of collections, whatever happens before and after the walk', () => {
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
  fc.assert(property, { numRuns: 60 });
});

const MEMBERS = Array.from({ length: 1_000 }, (_, i) => `member:${i}`);

test('a change of a TTL does not send the value again', () => {
  const [source, target] = [new Shard(), new Shard()];
  source.run(['SADD', 'tag', ...MEMBERS], ['SET', 'session', MEMBERS.join()]);
  const copy = new Copy(source, target, ALL_SLOTS);
  copy.walk();
  for (let i = 0; i < 20; i++) {
    copy.sentBytes = 0;
    source.run(['SADD', 'tag', `${i}`], ['EXPIRE', 'tag', `${60 + i}`], ['EXPIRE', 'session', `${60 + i}`]);
    assert.ok(copy.sentBytes < 100, `${copy.sentBytes} bytes were sent`);
  }
  assertSame(target.node.store, source.node.store, 'the target');
});

test('the target expires its own keys during a move, but the copied keys only afterwards', () => {
  const [source, target] = [new Shard(), new Shard()];
  const { store } = target.node;
  const expireAfter = (ms: number): void => {
    store.now = source.node.store.now + ms;
    store.expireSome(() => false);
    store.random(0);
    for (const key of ['set', 'own']) assert.equal(store.find(0, Block.of(key), 0, key.length), 0);
  };
  target.run(['SET', 'own', 'v', 'PX', '100']);
  source.run(['SADD', 'set', 'x'.repeat(70_000)], ['PEXPIRE', 'set', '100']);
  const copy = new Copy(source, target, slotsWith('set'));
  copy.walk();
  expireAfter(200);
  source.run(['SADD', 'set', 'new'], ['PEXPIRE', 'set', '900']);
  assertSame(store, source.node.store, 'the target');
  assert.deepEqual(target.keys(), ['set']);
  copy.end();
  expireAfter(1_000);
  assert.equal(store.count(0), 0);
});

test('the target counts a set for which it has no room as evicted, but not one that is deleted', () => {
  const [source, target] = [new Shard(), new Shard()];
  target.node.setMaxMemory(2 ** 20);
  source.run(['SADD', 'large', ...MEMBERS.map((member) => member.padEnd(1_000))], ['SADD', 'small', 'x']);
  new Copy(source, target, ALL_SLOTS).walk();
  source.run(['DEL', 'small']);
  assert.deepEqual([target.keys(), target.node.stats.evictedSets], [[], 1]);
});

/** Describes a value as a client sees it. */
function visible({ node: { store } }: Shard, key: string): unknown {
  const ref = store.find(0, Block.of(key), 0, key.length);
  return ref === 0 ? undefined : [contentsOf(store).get(key), store.tagsOf(ref)?.map(({ bytes }) => bytes)];
}

test('values keep their tags, lifetimes and stale state, whatever happens before and after the walk', () => {
  const keys = ['a', 'b', 'c'];
  const tags = fc.subarray(['t', 'u'], { minLength: 1 });
  const write = fc
    .tuple(fc.constantFrom(...keys), tags)
    .chain(([key, names]) =>
      fc.constantFrom(
        fill(key, 'x'.repeat(3_000), 'TAGS', `${names.length}`, ...names),
        fill(key, '1', 'PX', '900', 'FRESH', '50', 'LOAD', '7', 'TAGS', `${names.length}`, ...names),
        ...[
          'APPEND # 1',
          'PEXPIRE # 99000',
          'PERSIST #',
          'SET # 2 KEEPTTL',
          'SET # 3',
          'RENAME # a',
          'DEL #',
        ].map((line) => line.replace('#', key).split(' ')),
      ),
    );
  const change = fc.record({ tag: fc.constantFrom('t', 'u'), kind: fc.constantFrom('delete', 'expire') });
  // Together, the two lists have too few expiries to delete a value.
  const steps = fc.array(fc.tuple(fc.array(write, { maxLength: 5 }), fc.option(change)), { maxLength: 4 });
  const [source, target] = [new Shard(), new Shard()];
  const property = fc.property(fc.array(write), steps, steps, (before, during, after) => {
    source.onWrite = () => {};
    for (const shard of [source, target]) shard.run(['FLUSHALL']);
    source.run(...before);
    target.run(fill('own', 'v', 'PX', '1', 'TAGS', '1', 't'), ['LEASE.EXPIRETAG', 't']);
    const copy = new Copy(source, target, slotsWith(...keys, 't'));
    for (const part of [during, after]) {
      for (const [writes, changed] of part) {
        source.run(...writes);
        if (changed !== null) copy.changeTag(changed.tag, changed.kind);
      }
      copy.walk();
    }
    assertSame(target.replica.store, target.node.store, 'the replica of the target');
    for (const key of keys) assert.deepEqual(visible(target, key), visible(source, key), key);
  });
  fc.assert(property, { numRuns: 60 });
});

test('the tags of a copy outlive it, also after its TTL is extended', () => {
  const [source, target] = [new Shard(), new Shard()];
  source.run(fill('key', 'v', 'PX', '1000', 'TAGS', '1', 'tag'));
  new Copy(source, target, slotsWith('key')).walk();
  assert.equal(target.run(['PTTL', 'tag']), ':11500\r\n');
  source.run(['PERSIST', 'key']);
  assert.equal(target.run(['PTTL', 'tag']), ':-1\r\n');
});

test('the copy of a value whose tag was evicted is still deleted by that tag, and by a scan', () => {
  const [source, target] = [new Shard(), new Shard()];
  source.run(fill('a', 'v', 'TAGS', '1', 't'), fill('b', 'v', 'TAGS', '1', 'u'));
  const copy = new Copy(source, target, ALL_SLOTS);
  copy.walk();
  source.run(['DEL', 't', 'u']);
  copy.changeTag('t', 'delete');
  assert.equal(target.run(['EXISTS', 'a'], ['EXISTS', 'b']), ':0\r\n:1\r\n');
  source.run(['SCAN', '0', 'COUNT', '1000']);
  assert.equal(target.run(['EXISTS', 'b']), ':0\r\n');
});

test('a change that is passed on spares the values that the target has stored after the same change', () => {
  for (const [kind, command] of [
    ['delete', 'LEASE.DELTAG'],
    ['expire', 'LEASE.EXPIRETAG'],
  ] as const) {
    const [source, target] = [new Shard(), new Shard()];
    source.run(fill('key', 'v', 'TAGS', '1', 'tag'));
    const copy = new Copy(source, target, slotsWith('key'));
    copy.walk();
    target.run([command, 'tag'], fill('own', 'v', 'TAGS', '1', 'tag'));
    const own = visible(target, 'own');
    copy.changeTag('tag', kind);
    assert.deepEqual(visible(target, 'own'), own);
  }
});

test('a value arrives as a delete if one of its tags is refused, or is the name of a value at the target', () => {
  const [source, target] = [new Shard(), new Shard()];
  target.run(['SET', 'taken', 'v']);
  new Copy(source, target, slotsWith('a', 'b')).isRefused = (tag) => tag === 'refused';
  source.run(fill('a', 'old'), fill('b', 'old'));
  source.run(fill('a', 'v', 'TAGS', '2', 'tag', 'refused'), fill('b', 'v', 'TAGS', '1', 'taken'));
  assert.deepEqual(target.keys(), ['taken']);
});

test('the tags that copies create are evicted before the keys of the target', () => {
  const [source, target] = [new Shard(), new Shard()];
  target.run(['SET', 'own', 'v']);
  source.run(fill('key', 'v', 'TAGS', '1', 'tag'));
  new Copy(source, target, ALL_SLOTS).walk();
  const { store } = target.node;
  store.evictOne();
  store.evictOne();
  assert.deepEqual(keysByUse(store), ['own']);
});

test('under volatile-lru, a full target makes room for the keys without a TTL, and drops only the others', () => {
  const [source, target] = [new Shard(4 * MEMORY_BYTES), new Shard()];
  for (const { node } of [source, target]) node.store.eviction = 'volatile-lru';
  const value = 'v'.repeat(1_000);
  for (let i = 0; i < 4_000; i++) {
    target.run(['SET', `own:${i}`, value, 'EX', '60']);
    source.run(['SET', `page:${i}`, value, 'EX', '60'], ['SADD', `tag:${i % 500}`, `page:${i}`]);
  }
  source.run(['SET', 'large', value.repeat(1_500), 'EX', '60']);
  new Copy(source, target, ALL_SLOTS).walk();
  assert.ok(!target.keys().includes('large'));
  source.run(['PERSIST', 'page:0']);
  const count = (prefix: string): number => target.keys().filter((key) => key.startsWith(prefix)).length;
  assert.equal(count('tag:'), 500);
  assert.equal(target.run(['SCARD', 'tag:7'], ['EXISTS', 'page:0']), ':8\r\n:1\r\n');
  assert.ok(count('own:') > 3_000 && count('page:') < 100, `${count('own:')} own keys`);
  source.run(['PERSIST', 'large']);
  assert.equal(count('large'), 1);
});

test('under volatile-lru, an import fails rather than drop a key without a TTL', () => {
  const [source, target] = [new Shard(4 * MEMORY_BYTES), new Shard()];
  target.node.store.eviction = 'volatile-lru';
  for (let i = 0; i < 6_000; i++) source.run(['SET', `key:${i}`, 'v'.repeat(1_000)]);
  assert.equal(new Copy(source, target, ALL_SLOTS).walk(), false);
  assert.deepEqual([target.node.store.stats.evicted, target.node.stats.outOfMemoryWrites], [0, 1]);
});

for (const policy of allKeysPolicies) {
  const own = Array.from({ length: 2_000 }, (_, i) => `own:${i}`);
  /** Starts a move to a target that is half full. */
  const startMove = (): Shard[] => {
    const [source, target] = [new Shard(4 * MEMORY_BYTES), new Shard()];
    target.node.store.eviction = policy;
    for (const key of own) target.run(fill(key, 'v'.repeat(1_000)));
    new Copy(source, target, ALL_SLOTS).walk();
    return [source, target];
  };

  test(`a full target keeps the sets that arrive, but not the other keys (${policy})`, () => {
    const [source, target] = startMove();
    for (let i = 0; i < 4_000; i++) target.run(['SET', `more:${i}`, 'v'.repeat(1_000)]);
    for (let i = 0; i < 1_000; i++)
      source.run(
        ['SADD', `tag:${i}`, 'a'.repeat(200)],
        ['SADD', `tag:${i}`, 'b'.repeat(200)],
        ['SET', `page:${i}`, 'v'.repeat(5_000)],
      );
    const count = (prefix: string): number => target.keys().filter((key) => key.startsWith(prefix)).length;
    assert.deepEqual([count('tag:'), target.run(['SCARD', 'tag:0'])], [1_000, ':2\r\n']);
    assert.ok(count('page:') < 100, `${count('page:')} pages`);
  });

  test(`tags that several copies share do not push out the keys of a full target (${policy})`, () => {
    const [source, target] = startMove();
    for (let i = 0; i < 12_000; i++) {
      const tags = ['TAGS', '2', `user:${i}`, `team:${i}`];
      source.run(fill(`a:${i}`, 'v'.repeat(50), ...tags), fill(`b:${i}`, 'v'.repeat(50), ...tags));
    }
    assert.ok(target.node.store.stats.evicted > 0);
    assert.equal(target.keys().filter((key) => key.startsWith('own:')).length, own.length);
  });

  test(`a copy that exceeds the free memory does not push out the keys of the target (${policy})`, () => {
    const [source, target] = startMove();
    const large = 'v'.repeat(2_500_000);
    source.run(['SADD', 'set', large], ['SADD', 'set', 'more'], fill('tagged', large, 'TAGS', '1', 't'));
    assert.deepEqual([target.keys().length, target.node.stats.evictedSets], [own.length, 1]);
    source.run(['SET', 'key', 'old'], ['SET', 'key', large]);
    assert.notEqual(target.run(['STRLEN', 'key']), ':3\r\n');
  });

  test(`a collection that arrives in pieces does not push out the keys of the target (${policy})`, () => {
    const [source, target] = [new Shard(4 * MEMORY_BYTES), new Shard()];
    target.node.store.eviction = policy;
    for (const key of own) target.run(fill(key, 'v'.repeat(1_000)));
    source.run(['SADD', 'set', ...Array.from({ length: 3_000 }, (_, i) => String(i).padEnd(1_000))]);
    new Copy(source, target, ALL_SLOTS).walk();
    assert.deepEqual([target.keys().length, target.node.stats.evictedSets], [own.length, 1]);
  });

  test(`copies use the gaps that deleted keys have left in a full target (${policy})`, () => {
    const [source, target] = startMove();
    const keys = Array.from({ length: 30_000 }, (_, i) => `small:${i}`);
    target.run(['MSET', ...keys.flatMap((key) => [key, 'v'.repeat(50)])]);
    target.run(['DEL', ...keys.filter((_, i) => i % 2 === 0)]);
    source.run(['SET', 'key', 'v'.repeat(500_000)]);
    assert.equal(target.run(['EXISTS', 'key']), ':1\r\n');
  });

  test(`a full target keeps a tag that a copy has created once its own values use it (${policy})`, () => {
    const [source, target] = startMove();
    source.run(fill('first', 'v', 'TAGS', '1', 't'));
    target.run(fill('hot', 'v', 'TAGS', '1', 't'));
    for (let i = 0; i < 2_500; i++) {
      source.run(fill(`copy:${i}`, 'v'.repeat(1_000)));
      assert.equal(target.run(['GET', 'hot']), '$1\r\nv\r\n');
    }
    assert.ok(!target.keys().includes('first'));
  });
}

test('a value with tags counts as evicted if it does not fit, but not if a value has the name of its tag', () => {
  const [source, target] = [new Shard(4 * MEMORY_BYTES), new Shard()];
  target.run(['SET', 'taken', 'v']);
  new Copy(source, target, ALL_SLOTS).walk();
  source.run(fill('small', 'v', 'TAGS', '1', 'taken'));
  assert.equal(target.node.store.stats.evicted, 0);
  source.run(fill('large', 'v'.repeat(MEMORY_BYTES), 'TAGS', '1', 't'));
  assert.equal(target.node.store.stats.evicted, 1);
});

test("the target's own tags survive whatever happens to the same names at the source", () => {
  const [source, target] = [new Shard(), new Shard()];
  target.run(fill('own', 'v', 'TAGS', '2', 'tag', 'name'));
  source.run(fill('key', 'v', 'TAGS', '1', 'tag'), ['SET', 'name', 'v']);
  new Copy(source, target, slotsWith('tag', 'name')).walk();
  source.run(['LEASE.EXPIRETAG', 'tag'], ['LEASE.DELTAG', 'tag'], ['PEXPIRE', 'name', '1'], ['DEL', 'name']);
  assert.equal(target.run(['GET', 'own'], ['PTTL', 'name']), '$1\r\nv\r\n:-1\r\n');
});

for (const policy of allKeysPolicies)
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
