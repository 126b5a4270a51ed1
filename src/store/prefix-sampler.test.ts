import assert from 'node:assert/strict';
import { describe, test } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { type EvictionPolicy, type PrefixReport, type Ref, Store } from './index.js';

const MB = 2 ** 20;
const value = Block.ofLength(2 * MB);

class SharedCache {
  readonly store: Store;

  constructor(maxBytes: number, eviction: EvictionPolicy = 'lru') {
    this.store = new Store({
      maxBytes,
      eviction,
      hash: new KeyHash(1, 2),
      random: new Random(3),
      estimatesMisses: true,
    });
  }

  set(key: string, bytes: number, db = 0): Ref {
    return this.store.set(db, Block.of(key), 0, key.length, value, 0, bytes, 0);
  }

  fill(prefix: string, count: number, bytes: number, db = 0): void {
    for (let i = 0; i < count; i++) this.set(`${prefix}${i}`, bytes, db);
  }

  get(key: string): Ref {
    return this.store.read(0, Block.of(key), 0, key.length);
  }

  report(): PrefixReport {
    const sampler = this.store.prefixes ?? assert.fail();
    sampler.report(true);
    while (sampler.refreshSome());
    return sampler.report(true);
  }

  assertMemoryOf(...prefixes: string[]): void {
    this.store.now += 60_000;
    const truth = prefixes.map(() => 0);
    const key = Block.ofLength(40);
    let cursor = 0;
    do {
      cursor = this.store.scan(0, cursor, (ref) => {
        this.store.copyKey(ref, key, 0);
        const name = String.fromCharCode(...key.bytes.subarray(0, this.store.keyLength(ref)));
        for (const [i, prefix] of prefixes.entries())
          if (name.startsWith(prefix)) truth[i] += this.store.entryBytes(ref);
      });
    } while (cursor !== 0);
    const { usage } = this.report();
    for (const [i, prefix] of prefixes.entries()) assertNear(usage.get(prefix)?.bytes, truth[i]);
  }
}

function assertNear(estimate: number | undefined, truth: number): void {
  assert.ok(Math.abs((estimate ?? 0) - truth) <= truth / 5, `${estimate} is not within a fifth of ${truth}`);
}

describe('the memory of a prefix with 5 % is within a fifth of the truth', () => {
  test.each([2 * MB, 1024 * MB])('for 20 prefixes that take turns in a store of %i bytes', (maxBytes) => {
    const cache = new SharedCache(maxBytes);
    const prefixes = Array.from({ length: 20 }, (_, i) => `app:p${i}:`);
    for (let i = 0; i < 30_000; i++) cache.set(`${prefixes[i % 20]}${i}`, 60);
    cache.assertMemoryOf('app:', ...prefixes);
  });

  test('for a handful of keys', () => {
    const cache = new SharedCache(1024 * MB);
    cache.fill('a:', 19, 10);
    cache.fill('b:', 1, 10);
    cache.assertMemoryOf('a:', 'b:');
  });

  test('for single large values that are set, grown or copied, also after deletes and a lower limit', () => {
    const cache = new SharedCache(32 * MB);
    const { store } = cache;
    cache.fill('small:', 20_000, 800);
    store.copyEntry(cache.set('large:1', MB), 0, Block.of('copy:1'), 0, 6);
    store.resizeValue(cache.set('grown:1', 10), MB);
    const prefixes = ['small:', 'large:', 'copy:', 'grown:'];
    cache.assertMemoryOf(...prefixes);
    for (let i = 0; i < 20_000; i++) if (i % 10 !== 0) store.remove(cache.get(`small:${i}`));
    cache.assertMemoryOf(...prefixes);
    store.setMaxBytes(4 * MB);
    while (store.reclaim() || store.shrink());
    cache.assertMemoryOf(...prefixes);
  });

  test('after a flush, which also removes the names', () => {
    const cache = new SharedCache(4 * MB);
    cache.fill('kept:', 1000, 100);
    cache.fill('gone:', 9000, 100, 1);
    cache.report();
    cache.store.flush(1);
    cache.assertMemoryOf('', 'kept:', 'gone:');
    cache.store.flushAll();
    assert.equal(cache.report().usage.size, 0);
    cache.fill('new:', 100, 100);
    cache.assertMemoryOf('', 'kept:', 'new:');
  });
});

describe('samples of the memory', () => {
  test('are taken in slices, also the first one, and only if a report needs them', () => {
    const cache = new SharedCache(4 * MB);
    const { store } = cache;
    const sampler = store.prefixes ?? assert.fail();
    let visits = 0;
    sampler.isForeign = () => ++visits < 0;
    const report = (): PrefixReport => sampler.report(true);
    for (const [prefix, pauseMs, meanwhile] of [
      ['a:', 0, 'missing'],
      ['b:', 1000, 'stale'],
      ['c:', 600_000, 'missing'],
    ] as const) {
      cache.fill(prefix, 5000, 100);
      store.now += pauseMs;
      visits = 0;
      assert.equal(sampler.refreshSome(), false);
      do {
        const { sample, usage } = report();
        // Commands call `reclaim` too, and must not pay for the sample.
        assert.equal(store.reclaim(), false);
        assert.equal(sample, meanwhile);
        assert.equal(Boolean(usage.get('a:')?.bytes), meanwhile === 'stale');
        assert.ok(visits <= 128);
        visits = 0;
      } while (sampler.refreshSome());
      assert.equal(report().sample, 'fresh');
      assertNear(report().usage.get(prefix)?.bytes, 5000 * store.entryBytes(cache.get(`${prefix}1000`)));
    }
  });

  test.each(['lru', 's3fifo'] as const)('see only live keys while the store changes under %s', (policy) => {
    const cache = new SharedCache(2 * MB, policy);
    const { store } = cache;
    const random = new Random(5);
    const key = Block.ofLength(40);
    let visits = 0;
    const sampler = store.prefixes ?? assert.fail();
    const check = (ref: Ref): boolean => {
      store.copyKey(ref, key, 0);
      assert.equal(store.find(store.database(ref), key, 0, store.keyLength(ref)), ref);
      visits++;
      return false;
    };
    for (let round = 0; round < 2000; round++) {
      store.now += 100;
      if (round % 10 === 0) sampler.requestSample();
      cache.fill(`a:${random.below(20)}:`, 20, random.below(2 ** random.below(16)), random.below(2));
      if (random.below(50) === 0) store.setMaxBytes((1 + random.below(3)) * MB);
      if (random.below(300) === 0) store.flush(1);
      if (random.below(300) === 0) store.flushAll();
      store.shrink();
      store.reclaim();
      sampler.isForeign = check;
      sampler.refreshSome();
      sampler.isForeign = () => false;
    }
    assert.ok(visits > 10_000);
  });
});

test('counts the traffic of a single key among countless prefixes, and forgets it in time', () => {
  const cache = new SharedCache(2 * MB);
  const watched = cache.store.prefixes?.watch(Block.of('on'));
  cache.set('one:1', 10);
  for (let i = 0; i < 10_000; i++) {
    const name = String(i).replace(/\d/g, (digit) => 'abcdefghij'[Number(digit)]);
    for (const key of ['one:1', `${name}:1`, `user:${name}:1`]) cache.get(key);
    cache.set(`user:${name}:1`, 1000);
  }
  const { usage } = cache.report();
  assert.deepEqual([...usage.keys()].sort(), ['', 'one:', 'user:']);
  assertNear(usage.get('one:')?.hits, 10_000);
  assertNear(usage.get('user:')?.misses, 10_000);
  assertNear(usage.get('user:')?.evictions, cache.store.stats.evicted);
  cache.store.now += 3_600_000;
  assert.equal(cache.report().usage.has('one:'), false);
  assertNear(watched?.hits, 10_000);
});

test('reports a steady rate, and a bounded number of prefixes', () => {
  const cache = new SharedCache(2 * MB);
  for (let i = 0; i < 6000; i++) {
    cache.store.now += 20;
    cache.get(`${'abc'[i % 3]}${i % 100}:1`);
  }
  const { usage, seconds } = cache.report();
  assertNear(usage.get('')?.misses, 50 * seconds);
  assert.equal(usage.size, 1 + 128);
});

test('records fewer than 3 in 1,000 reads once there has been a million of them', () => {
  const sampler = new SharedCache(2 * MB).store.prefixes ?? assert.fail();
  const key = Block.of('a:1');
  let recorded = 0;
  for (let i = 0; i < 1_100_000; i++) {
    if (!sampler.hits.isDue(1)) continue;
    sampler.read(key, 0, 3, true);
    if (i >= 1_000_000) recorded++;
  }
  assert.ok(recorded < 300, `${recorded} reads were recorded`);
  assertNear(sampler.report(false).usage.get('a:')?.hits, 1_100_000);
});

test('records fewer than 1 in 100 reads of a first burst, and every read when the traffic has become light', () => {
  const cache = new SharedCache(2 * MB);
  const sampler = cache.store.prefixes ?? assert.fail();
  const key = Block.of('a:1');
  let recorded = 0;
  for (let i = 0; i < 500_000; i++) {
    if (!sampler.hits.isDue(1)) continue;
    sampler.read(key, 0, 3, true);
    recorded++;
  }
  assert.ok(recorded < 5000, `${recorded} reads were recorded`);
  assertNear(cache.report().usage.get('a:')?.hits, 500_000);
  cache.store.now += 180_000;
  sampler.refreshSome();
  cache.set('b:1', 10);
  for (let i = 0; i < 10; i++) cache.get('b:1');
  assert.equal(cache.report().usage.get('b:')?.hits, 10);
});

test('counts rare misses exactly among many hits', () => {
  const cache = new SharedCache(2 * MB);
  cache.set('a:1', 10);
  for (let i = 0; i < 20_000; i++) cache.get(i % 1000 === 0 ? 'b:1' : 'a:1');
  assert.equal(cache.report().usage.get('b:')?.misses, 20);
});

describe('a flood', () => {
  test.each([
    ['lru', 'batch:', 'batch:'],
    ['lru', 'app:batch:rows:', 'app:batch:rows:'],
    ['lru', '', '*'],
    ['s3fifo', 'batch:', undefined],
  ] as const)('under %s by the keys %j is blamed on %j until it has passed', (policy, prefix, blamed) => {
    const cache = new SharedCache(4 * MB, policy);
    cache.fill('app:shop:', 5000, 100);
    // S3-FIFO ignores the reads of the newest keys, so the shop reads its keys when the batch has begun.
    cache.fill(prefix, 500, 1000);
    for (let i = 0; i < 5000; i++) cache.get(`app:shop:${i}`);
    cache.fill(prefix, 10_000, 1000);
    assert.equal(cache.report().flooding, blamed);
    const survivors = Array.from({ length: 5000 }, (_, i) => cache.get(`app:shop:${i}`)).filter(
      Boolean,
    ).length;
    assert.ok(blamed === undefined ? survivors > 4750 : survivors === 0, `${survivors} keys survived`);
    cache.store.now += 600_000;
    assert.equal(cache.report().flooding, undefined);
  });

  test('is not reported if large values are read, but less often than small ones', () => {
    const cache = new SharedCache(2 * MB);
    for (let i = 0; i < 2000; i++) {
      cache.set(`page:${i}`, 4000);
      cache.set(`user:${i}`, 100);
      for (const kind of ['page', 'user', 'user', 'user', 'user', 'user']) cache.get(`${kind}:${i}`);
    }
    assert.equal(cache.report().flooding, undefined);
  });

  test('is not reported for keys that have moved in from another shard', () => {
    const cache = new SharedCache(2 * MB);
    const sampler = cache.store.prefixes ?? assert.fail();
    sampler.isForeign = () => true;
    cache.fill('shop:', 500, 1000);
    cache.fill('batch:', 3000, 1000);
    sampler.isForeign = () => false;
    assert.equal(cache.report().flooding, undefined);
  });

  test('is judged anew after a change of the policy', () => {
    const cache = new SharedCache(2 * MB);
    cache.fill('shop:', 500, 1000);
    cache.fill('batch:', 3000, 1000);
    for (const policy of ['lru', 's3fifo'] as const) {
      cache.store.eviction = policy;
      assert.equal(cache.report().flooding, policy === 'lru' ? 'batch:' : undefined);
    }
  });

  test('is not reported while the other keys win their room back', () => {
    const cache = new SharedCache(2 * MB);
    cache.fill('batch:', 3000, 1000);
    cache.store.eviction = 's3fifo';
    for (let i = 0; i < 3000; i++) if (!cache.get(`shop:${i % 1000}`)) cache.set(`shop:${i % 1000}`, 1000);
    cache.fill('batch:', 6000, 1000);
    assert.equal(cache.report().flooding, undefined);
  });

  test('is not reported if a lower limit evicts the keys', () => {
    const cache = new SharedCache(4 * MB);
    for (let i = 0; i < 3500; i++) cache.set(`${i % 5 ? 'a' : 'b'}:${i}`, 1000);
    cache.store.now += 600_000;
    cache.set('a:0', 1000);
    cache.store.setMaxBytes(2 * MB);
    while (cache.store.reclaim());
    assert.equal(cache.report().flooding, undefined);
  });

  test.each([
    ['one application evicts its own keys', 1, false, undefined],
    ['two applications write equally much', 0.5, false, undefined],
    ['the largest application also has the hits', 0.9, true, undefined],
    ['the largest application reads nothing', 0.9, false, 'a:'],
  ])('is judged rightly if %s', (_, share, isRead, blamed) => {
    const cache = new SharedCache(2 * MB);
    for (let i = 0; i < 6000; i++) {
      const key = `${i % 10 < 10 * share ? 'a' : 'b'}:${i}`;
      cache.set(key, 1000);
      if (isRead || key.startsWith('b')) cache.get(key);
    }
    assert.equal(cache.report().flooding, blamed);
  });
});
