/**
 * The model test of a key that is expired while it is being refreshed. The main model allows an overtaken load to replace the
 * stale value. This one holds each loader until the sequence releases it, and so can also say when that must happen:
 *
 * 1. The result of a load that an expiry has overtaken is never fresh.
 * 2. It is never stored after a delete or a write of the key, nor after a delete of one of its tags.
 * 3. It never replaces the result of a later load.
 * 4. Otherwise, it replaces the stale value that the key had when the load began.
 *
 * MODEL_RUNS sets the number of sequences, and MODEL_SEED the seed.
 */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { type Cache, createCache } from '#layers/client';
import { eventually, succeeds } from '../harness/eventually.js';
import type { ModelEngine } from './engines.js';

const MAX_LOADS = 3;
/** On Redis, a value counts as deleted once its tag has been expired too often since the last read. */
const MAX_STEPS = 8;
const KEY = 'likes';
/** Every value has this tag. */
const TAG = 'post';

const steps = fc.record({
  /** A load begins before each step, if the key can get one. */
  isBatch: fc.boolean(),
  change: fc.oneof(
    { weight: 3, arbitrary: fc.constantFrom('expire', 'expire', 'expireByTag', 'expire new tag', 'nothing') },
    { weight: 1, arbitrary: fc.constantFrom('delete', 'deleteByTag', 'delete new tag', 'set', 'clear') },
  ),
  /** The load that finishes after the change, if there are that many. */
  finishes: fc.nat(MAX_LOADS),
});
type Step = typeof steps extends fc.Arbitrary<infer T> ? T : never;

interface Load {
  readonly value: number;
  /** The stale value that the key had when the load began. */
  readonly replaces: number;
  readonly finish: () => void;
  holdsLease: boolean;
  isOutdated: boolean;
  isVoid: boolean;
  /** True if the server cannot know that the load has only been overtaken by expiries. */
  isDoubtful?: boolean;
}

export async function checkExpiredLoads(engine: ModelEngine, runs: number): Promise<void> {
  await engine.reset();
  const { options } = engine.storage(1, false);
  const open = () =>
    createCache({
      ...options,
      prefix: 'expired:',
      ttl: '1h',
      staleWhileRevalidate: '1h',
      deadline: '10s',
      lease: '1m',
    });
  await using reader = open();
  await using writer = open();
  await eventually(() => succeeds(Promise.all([reader.ready(), writer.ready()])), 'the caches are ready');
  const property = fc.asyncProperty(
    fc.array(steps, { minLength: MAX_STEPS, maxLength: MAX_STEPS }),
    (drawn) => new Run(reader, writer, engine.isRedis).play(drawn),
  );
  await fc.assert(property, {
    numRuns: Number(process.env['MODEL_RUNS'] ?? runs),
    seed: Number(process.env['MODEL_SEED'] ?? 1),
    includeErrorInReport: true,
    endOnFailure: true,
    unbiased: true,
  });
}

class Run {
  readonly #reader: Cache;
  readonly #writer: Cache;
  readonly #loads: Load[] = [];
  readonly #isRedis: boolean;
  #lastValue = 0;
  #value = 0;
  #isFresh = false;

  constructor(reader: Cache, writer: Cache, isRedis: boolean) {
    this.#isRedis = isRedis;
    this.#reader = reader;
    this.#writer = writer;
  }

  async play(drawn: readonly Step[]): Promise<void> {
    try {
      await this.#storeStale();
      for (const { isBatch, change, finishes } of drawn) {
        await this.#begin(isBatch);
        await this.#change(change);
        const [load] = this.#loads.splice(finishes, 1);
        if (load !== undefined) await this.#finish(load);
      }
    } finally {
      for (const { finish } of this.#loads) finish();
      await this.#reader.settled();
    }
  }

  /** The key is never left empty, because a new stale value is what an overtaken load could mistake for the old one. */
  async #storeStale(): Promise<void> {
    this.#value = ++this.#lastValue;
    this.#isFresh = false;
    await this.#writer.set(KEY, this.#value, { tags: [TAG] });
    await this.#writer.expire(KEY);
    for (const load of this.#loads) Object.assign(load, { isVoid: true, holdsLease: false });
  }

  async #begin(isBatch: boolean): Promise<void> {
    const loads = this.#loads;
    if (this.#isFresh || loads.length === MAX_LOADS || loads.some(({ holdsLease }) => holdsLease)) return;
    const value = ++this.#lastValue;
    const state = { value, replaces: this.#value, holdsLease: true, isOutdated: false, isVoid: false };
    const load = () =>
      new Promise<number>((resolve) => loads.push({ ...state, finish: () => resolve(value) }));
    const options = { tags: [TAG, tagOf(value)] };
    const served = isBatch
      ? (await this.#reader.getOrLoadMany([KEY], async () => new Map([[KEY, await load()]]), options))[0]
      : await this.#reader.getOrLoad(KEY, load, options);
    assert.equal(served, this.#value);
    await eventually(() => loads.at(-1)?.value === value, 'the refresh begins');
  }

  async #change(change: Step['change']): Promise<void> {
    const writer = this.#writer;
    const newest = this.#loads.at(-1);
    if (change === 'expire' || change === 'expireByTag') {
      await (change === 'expire' ? writer.expire(KEY) : writer.expireByTag(TAG));
      this.#isFresh = false;
      for (const load of this.#loads) load.isOutdated = true;
      for (const load of this.#loads) load.holdsLease &&= change !== 'expire';
    } else if (change === 'expire new tag' || change === 'delete new tag') {
      if (newest === undefined) return;
      await writer[change === 'expire new tag' ? 'expireByTag' : 'deleteByTag'](tagOf(newest.value));
      newest[change === 'expire new tag' ? 'isOutdated' : 'isVoid'] = true;
      newest.isDoubtful = this.#isRedis;
    } else if (change !== 'nothing') {
      if (change === 'delete') await writer.delete(KEY);
      if (change === 'deleteByTag') await writer.deleteByTag(TAG);
      if (change === 'clear') await writer.clear();
      await this.#storeStale();
    }
  }

  async #finish(load: Load): Promise<void> {
    const ended = (): number => this.#reader.stats().fills + this.#reader.stats().refusedFills;
    const before = ended();
    load.finish();
    await eventually(() => ended() > before, 'the fill is answered');
    const found = await this.#writer.peek(KEY);
    const isStored = found?.value === load.value;
    if (!isStored) assert.equal(found?.value, this.#value, 'a refused fill changes nothing');
    if (load.isVoid) assert.ok(!isStored, 'a result is stored after a delete');
    else if (load.value < this.#value) assert.ok(!isStored, 'the value goes back in time');
    else if (!load.isOutdated || (load.replaces === this.#value && !load.isDoubtful))
      assert.ok(isStored, 'the value does not advance');
    if (!isStored) return;
    this.#value = load.value;
    this.#isFresh = !load.isOutdated;
    assert.equal(found?.state, this.#isFresh ? 'fresh' : 'stale');
  }
}

/** Each load has a tag of its own, which the stale value lacks. */
function tagOf(value: number): string {
  return `row:${value}`;
}
