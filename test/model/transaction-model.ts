/**
 * The model test of `cache.transaction`. A transaction changes rows, invalidates their keys, reads, and opens further transactions,
 * while other code reads the same keys through the same cache and through another one. It checks these properties:
 *
 * 1. A read inside returns the transaction's own row, and `get` returns no value that the transaction has invalidated.
 * 2. A read outside returns the committed row, both during the transaction and after it, however it has ended.
 * 3. An invalidation that outlives the transaction takes effect.
 * 4. A value that a loader has built inside a transaction of its own does not outlast the delete of its parts.
 */
import assert from 'node:assert/strict';
import { AsyncResource } from 'node:async_hooks';
import fc from 'fast-check';
import type { Cache } from '#layers/client';
import { createCacheManager } from '#src/adapters/keyv/index.js';

const KEYS = ['a', 'b'];
type Rows = Record<string, number>;

const reads = {
  getOrLoad: (cache, key, load) => cache.getOrLoad(key, load, { tags: [cache.prefix + key] }),
  getOrLoadMany: async (cache, key, load) =>
    (
      await cache.getOrLoadMany([key], async () => ({ [key]: await load() }), { tags: [cache.prefix + key] })
    )[0],
  wrap: (cache, key, load) => cache.wrap(load, { key: () => key, tags: [cache.prefix + key] })(),
  async ticket(cache, key, load) {
    const { value, ticket } = await cache.getOrTicket(key, { tags: [cache.prefix + key], wait: 0 });
    const row = ticket ? await load() : value;
    await ticket?.set(row);
    return row;
  },
} satisfies Record<string, (cache: Cache, key: string, load: () => Promise<number>) => Promise<unknown>>;

const changes = {
  delete: (cache, key) => cache.delete(key),
  expire: (cache, key) => cache.expire(key),
  deleteMany: (cache) => cache.deleteMany(KEYS),
  deleteByTag: (cache, key) => cache.deleteByTag(cache.prefix + key),
  expireByTag: (cache, key) => cache.expireByTag(cache.prefix + key),
  deleteByPrefix: (cache, key) => cache.deleteByPrefix(key),
  set: (cache, key, row) => cache.set(key, row),
  setMany: (cache, key, row) => cache.setMany({ [key]: row }),
  writeThrough: (cache, key, row) => cache.writeThrough(key, () => row),
} satisfies Record<string, (cache: Cache, key: string, row: number) => Promise<unknown>>;

const namesOf = <T extends object>(table: T) => fc.constantFrom(...(Object.keys(table) as (keyof T)[]));

const anyStep = fc.record({
  key: fc.constantFrom(...KEYS),
  /** The transaction is opened on cache 0. */
  cache: fc.nat(1),
  change: fc.option(fc.oneof(fc.constant('delete' as const), namesOf(changes)), { freq: 4 }),
  read: namesOf(reads),
  readsFirst: fc.constantFrom('inside', 'outside'),
  /** A nested transaction is a savepoint, whose error the outer one ignores. */
  nesting: fc.constantFrom('none', 'none', 'returns', 'throws'),
});
const anyTransaction = fc.record({
  steps: fc.array(anyStep, { minLength: 1, maxLength: 4 }),
  ending: fc.constantFrom('commit', 'rollback', 'commit and throw'),
  isLazy: fc.boolean(),
});
type Step = typeof anyStep extends fc.Arbitrary<infer T> ? T : never;
type Drawn = typeof anyTransaction extends fc.Arbitrary<infer T> ? T : never;

let sequences = 0;

/** @param caches Two caches on the same servers. */
export async function checkTransactions(caches: readonly Cache[], runs: number): Promise<void> {
  // Another request keeps a transaction open all the time, which must affect nobody else.
  let endOther = (): void => {};
  const other = caches[0].transaction(() => new Promise<void>((resolve) => (endOther = resolve)));
  const seed = Number(process.env['MODEL_SEED'] ?? 1);
  try {
    for (const drawn of fc.sample(anyTransaction, { numRuns: runs, seed })) {
      const part = `${++sequences}:`;
      await new Run(
        caches.map((cache) => cache.part(part) as Cache),
        drawn,
      ).check();
    }
  } finally {
    endOther();
    await other;
  }
}

class Run {
  readonly #caches: readonly Cache[];
  readonly #drawn: Drawn;
  readonly #outside = new AsyncResource('another request');
  #committed: Rows = { a: 0, b: 0 };
  #own: Rows = { ...this.#committed };
  #version = 0;

  constructor(caches: readonly Cache[], drawn: Drawn) {
    this.#caches = caches;
    this.#drawn = drawn;
  }

  async check(): Promise<void> {
    const [cache] = this.#caches;
    const { ending, isLazy, steps } = this.#drawn;
    const failure = new Error('The transaction has failed.');
    const viaManager = () => createCacheManager(cache).wrap('a', () => this.#committed['a']);
    let deleteLate = (): Promise<unknown> => assert.fail('The transaction has not run.');
    const work = async (): Promise<string> => {
      deleteLate = AsyncResource.bind(() => cache.delete('a'));
      for (const step of steps) await this.#step(step);
      assert.equal(await createCacheManager(cache).wrap('a', () => -1), -1);
      await createCacheManager(cache).del('a');
      await this.#outside.runInAsyncScope(viaManager);
      if (ending !== 'rollback') this.#committed = { ...this.#own };
      if (ending !== 'commit') throw failure;
      return 'result';
    };
    // biome-ignore lint/suspicious/noThenProperty: The query of an ORM starts when it is awaited.
    const lazy: PromiseLike<string> = { then: (onValue, onError) => work().then(onValue, onError) };
    await this.#checkOutside();
    const result = await cache.transaction(isLazy ? () => lazy : work).catch((error) => error);
    if (result instanceof assert.AssertionError) throw result;
    assert.equal(result, ending === 'commit' ? 'result' : failure);
    await this.#checkOutside();
    assert.equal(await viaManager(), this.#committed['a'], this.#describe('the cache manager is stale'));

    const page = () => cache.getOrLoad('page', () => cache.transaction(() => this.#read(cache, 'a')));
    await page();
    this.#committed['a'] = ++this.#version;
    await deleteLate();
    await this.#checkOutside();
    assert.equal(await page(), this.#committed['a'], this.#describe('a composed value is stale'));
  }

  async #step({ key, cache: index, change, read, readsFirst, nesting }: Step): Promise<void> {
    const cache = this.#caches[index];
    const write = async (): Promise<void> => {
      if (change === null) return;
      this.#own[key] = ++this.#version;
      await changes[change](cache, key, this.#own[key]);
      if (nesting === 'throws') throw new Error('The savepoint has failed.');
    };
    await (nesting === 'none' ? write() : cache.transaction(write).catch(() => {}));
    if (change !== null)
      assert.equal(await cache.get(key), undefined, this.#describe('get returned a value'));

    // Both loads are in flight together. In half of the steps, the one outside finds the key missing.
    if (index === 1) await this.#outside.runInAsyncScope(() => cache.delete(key));
    const query = (rows: Rows) => () => new Promise<number>((resolve) => setImmediate(resolve, rows[key]));
    const inside = () => reads[read](cache, key, query(this.#own));
    const outside = () =>
      this.#outside.runInAsyncScope(() => reads[read](cache, key, query(this.#committed)));
    const rows = await Promise.all(
      readsFirst === 'inside' ? [inside(), outside()] : [outside(), inside()].reverse(),
    );
    assert.deepEqual(
      rows,
      [this.#own[key], this.#committed[key]],
      this.#describe('the rows inside and outside'),
    );
    await this.#outside.runInAsyncScope(() => this.#checkOutside());
  }

  #read(cache: Cache, key: string): Promise<unknown> {
    return reads.getOrLoad(cache, key, async () => this.#committed[key]);
  }

  /** It also leaves the committed rows in the cache. */
  async #checkOutside(): Promise<void> {
    for (const cache of this.#caches) {
      for (const key of KEYS)
        assert.equal(
          await this.#read(cache, key),
          this.#committed[key],
          this.#describe(`${key} is wrong outside`),
        );
      await cache.settled();
    }
  }

  #describe(problem: string): string {
    return `${problem}: ${JSON.stringify(this.#drawn)}`;
  }
}
