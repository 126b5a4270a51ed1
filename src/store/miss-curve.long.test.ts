// @runs in the background
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { type AllKeysPolicy, allKeysPolicies, LoadLeases, MEMORY_FACTORS, Store, TAG } from './index.js';

const MB = 2 ** 20;
const value = Block.ofLength(100);
const TWICE = MEMORY_FACTORS.indexOf(2);

/** An application that loads each key that it misses. One MB holds about 7,500 of its keys. */
class Application {
  readonly store: Store;
  readonly random = new Random(9);
  readonly #leases: LoadLeases;
  readonly #key = Block.ofLength(4);
  ttlMs = 0;
  tagOf: ((key: number) => Block) | undefined;

  constructor(maxBytes: number, eviction: AllKeysPolicy = 'lru') {
    const hash = new KeyHash(1, 2);
    this.store = new Store({
      maxBytes,
      pageBytes: 4096,
      eviction,
      estimatesMisses: true,
      hash,
      random: new Random(5),
    });
    this.store.now = 1000;
    this.#leases = new LoadLeases(this.store, 'aa', MB, 0);
  }

  get missRatio(): number {
    const { hits, misses } = this.store.stats;
    return misses / (hits + misses);
  }

  get estimateForTwice(): number {
    return this.store.estimateMisses()?.ratios[this.store.eviction as AllKeysPolicy][TWICE] ?? Number.NaN;
  }

  read(key: number): void {
    const { store, ttlMs } = this;
    this.#key.view.setInt32(0, key);
    if (store.read(0, this.#key, 0, 4) !== 0) return;
    const [expiry, tags] = [ttlMs && store.now + ttlMs, this.tagOf && [this.tagOf(key)]];
    const loaded = { value, at: 0, length: 92, expiry, freshUntil: 0, loadMs: 0, isAbsent: false, tags };
    this.#leases.put(0, this.#key, 0, 4, loaded);
  }

  delete(key: number): void {
    this.#key.view.setInt32(0, key);
    this.remove(this.#key);
  }

  remove(key: Block, type?: number): void {
    const ref = this.store.find(0, key, 0, key.bytes.length);
    if (ref === 0) this.store.removeMissing(0, key, 0, key.bytes.length, type);
    else this.store.remove(ref);
  }
}

/** Runs a workload at 1 MB and at 2 MB, and checks the estimate of the first run against the second. */
function assertEstimates(work: (application: Application) => void, eviction?: AllKeysPolicy): Application[] {
  const [small, large] = [1, 2].map((mb) => new Application(mb * MB, eviction));
  work(small);
  work(large);
  const error = Math.abs(small.estimateForTwice - large.missRatio);
  assert.ok(
    error < 0.025,
    `${small.estimateForTwice} was estimated for ${large.missRatio}, from ${small.missRatio}`,
  );
  return [small, large];
}

function skewed(application: Application): void {
  for (let i = 0; i < 120_000; i++) application.read(Math.floor(60_000 * application.random.fraction() ** 4));
}

test('estimates the misses with twice the memory, and under the other policy', () => {
  const [[lru, twice], [s3fifo]] = allKeysPolicies.map((policy) => assertEstimates(skewed, policy));
  assert.ok(lru.missRatio - twice.missRatio > 0.05);
  const { ratios } = lru.store.estimateMisses() ?? assert.fail('There is no estimate.');
  assert.ok(Math.abs(ratios.lru[1] - lru.missRatio) < 1e-9, 'the curve passes through the measured ratio');
  assert.ok(lru.missRatio - s3fifo.missRatio > 0.02);
  assert.ok(Math.abs(ratios.s3fifo[1] - s3fifo.missRatio) < 0.01);
});

/** Each workload loops over more keys than fit into 1 MB, but fewer than fit into 2 MB. */
const KEYS = 9000;
const tagOf = (key: number): Block => Block.of(`tag:${key % 700}`);
const betweenLoops: Readonly<Record<string, (application: Application) => void>> = {
  'are deleted': (application) => {
    for (let key = 0; key < KEYS; key += 2) application.delete(key);
  },
  expire: (application) => {
    application.ttlMs = 1500;
    application.store.now += 1000;
  },
  'lose their tags': (application) => {
    application.tagOf = tagOf;
    for (let key = 0; key < 700; key += 2) application.remove(tagOf(key), TAG);
  },
  'are flushed': (application) => {
    if (application.random.below(2) === 0) application.store.flushAll();
  },
};

for (const [what, change] of Object.entries(betweenLoops))
  test(`does not promise hits for keys that ${what}`, () => {
    const [, large] = assertEstimates((application) => {
      for (let loop = 0; loop < 8; loop++) {
        change(application);
        for (let key = 0; key < KEYS; key++) application.read(key);
      }
    });
    assert.ok(large.missRatio > 0.3 && large.missRatio < 0.8, `${large.missRatio} of the reads have missed`);
  });

test('does not promise hits for a popular key that is never stored, whether it is in the sample or not', () => {
  const hash = new KeyHash(1, 2);
  const candidates = Array.from({ length: 100 }, (_, i) => Block.of(`absent:${1000 + i}`));
  const hashes = candidates.map((key) => hash.hash(key, 0, 11, 0) >>> 0);
  for (const extreme of [Math.min(...hashes), Math.max(...hashes)])
    assertEstimates((application) => {
      for (let i = 0; i < 4 * KEYS; i++) {
        application.read(i % KEYS);
        for (let n = 0; n < 3; n++) application.store.read(0, candidates[hashes.indexOf(extreme)], 0, 11);
      }
    });
});

test('lowers its sampling rate when there are more keys than it has room for', () => {
  const application = new Application(8 * MB);
  for (let loop = 0; loop < 2; loop++) for (let key = 0; key < 100_000; key++) application.read(key);
  assert.equal(application.missRatio, 1);
  assert.ok(Math.abs(application.estimateForTwice - 0.5) < 0.03, String(application.estimateForTwice));
});

test('has no estimate from a few keys, and starts again after a change or a long pause', () => {
  const application = new Application(MB);
  const { store } = application;
  for (let i = 0; i < 5000; i++) application.read(i % 200);
  assert.equal(store.estimateMisses(), undefined);
  for (const change of [
    () => store.setMaxBytes(MB / 2),
    () => Object.assign(store, { eviction: 's3fifo' }),
    () => Object.assign(store, { now: store.now + 24 * 3_600_000 }),
  ]) {
    for (let key = 0; key < 5000; key++) application.read(application.random.below(50_000));
    assert.notEqual(store.estimateMisses(), undefined);
    change();
    assert.equal(store.estimateMisses(), undefined);
  }
});

test('takes less than 256 KB', () => {
  const bytesOf = (estimatesMisses: boolean): number => {
    const before = process.memoryUsage().arrayBuffers;
    new Store({ maxBytes: MB, estimatesMisses, hash: new KeyHash(1, 2), random: new Random(5) });
    return process.memoryUsage().arrayBuffers - before;
  };
  // A garbage collection may free the buffers of other tests, so this takes the median of some attempts.
  const [, , bytes] = Array.from({ length: 5 }, () => bytesOf(true) - bytesOf(false)).sort((a, b) => a - b);
  assert.ok(bytes > 0.1 * MB && bytes < 0.24 * MB, `${bytes} bytes`);
});
