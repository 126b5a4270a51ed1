/**
 * The model test of the rule that a load belongs to its caller (src/client/load/load-owner.ts). Concurrent requests of several
 * tenants read keys that name their tenant, through every kind of read, in two caches with a short `ttl` and a small group.
 *
 * Each request has a connection, which serves another tenant as soon as the call has settled. Some requests abort, and some
 * loaders time out and go on. Loaders return lazy queries, whose rows have a `toJSON`. The test checks these properties:
 *
 * 1. Every answer has the row of its own tenant.
 * 2. Every function of the application runs in the async context of a request of the key's tenant.
 * 3. No loader starts after its call has settled.
 * 4. No call settles while its loader is running, unless it has aborted or timed out.
 */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { type Cache, type CacheOptions, createCache, KeysFailed, type ReadOptions } from '#layers/client';
import { createCacheManager } from '#src/adapters/keyv/index.js';
import { eventually, succeeds } from '../harness/eventually.js';
import type { ModelEngine } from './engines.js';

const WORKERS = 8;
const REQUESTS_PER_ROUND = 400;
/** On a busy machine, it can take more rounds than were asked for until every situation has occurred. */
const MAX_ROUNDS = 100;
const SHORT_TIMEOUT_MS = 15;

const requests = fc.record({
  cache: fc.constantFrom(0, 1),
  tenant: fc.constantFrom('a', 'b'),
  key: fc.constantFrom('hot', 'hot', 'hot', 'x', 'y'),
  kind: fc.constantFrom(
    'getOrLoad',
    'getOrLoadMany',
    'nested',
    'wrap',
    'manager',
    'typed',
    'background',
    'get',
    'delete',
  ),
  ending: fc.constantFrom('value', 'value', 'value', 'abort', 'timeout'),
  queryMs: fc.integer({ min: 0, max: 8 }),
});
type Drawn = typeof requests extends fc.Arbitrary<infer T> ? T : never;

interface Row {
  readonly tenant: string;
}

const current = new AsyncLocalStorage<string>();

/** How often each situation has occurred. */
const noSituations = () => ({ refreshes: 0, abortsBeforeStart: 0, timeouts: 0 });

export async function runOwnerModel(start: () => Promise<ModelEngine>, rounds: number): Promise<void> {
  const engine = await start();
  await engine.reset();
  const run = new Run(engine);
  try {
    await Promise.all(
      run.caches.map((cache) => eventually(() => succeeds(cache.ready()), 'the cache is ready')),
    );
    const seed = Number(process.env['MODEL_SEED'] ?? 1);
    for (let round = 0; round < rounds || Object.values(run.situations).includes(0); round++) {
      assert.ok(round < rounds + MAX_ROUNDS, `not all situations occur: ${JSON.stringify(run.situations)}`);
      await run.serveAll(
        fc.sample(requests, { numRuns: REQUESTS_PER_ROUND, seed: seed + round, unbiased: true }),
      );
      run.situations.refreshes = run.caches.reduce((sum, cache) => sum + cache.stats().earlyRefreshes, 0);
    }
  } finally {
    await Promise.all(run.caches.map((cache) => cache.close()));
    await engine.stop();
  }
}

class Run {
  readonly violations = new Set<string>();
  readonly situations = noSituations();
  readonly caches: Cache[];

  constructor(engine: ModelEngine) {
    // With JSON, the engine decodes the values. Another serializer is called by the cache.
    const serializer = {
      name: 'checking',
      reads: 'text',
      encode: (row: unknown) => this.#checked('encode', JSON.stringify(row)),
      decode: (text: unknown) => JSON.parse(this.#checked('decode', text as string)),
    } as const;
    this.caches = [0, 1].map((index) => {
      const options: CacheOptions = {
        ...engine.storage(index, false).options,
        ...(index === 1 && { serializer }),
        ttl: 150,
        errorTtl: 0,
        deadline: '10s',
        groups: { default: { cap: 4, maxQueuedMs: 30_000 } },
      };
      const cache = createCache(options);
      cache.on('load', ({ key }) => this.checkContext('a listener', key.split(':').at(-2)));
      return cache;
    });
  }

  /** Returns `result`. */
  checkContext<T = undefined>(what: string, tenant: string | undefined, result?: T): T {
    if (current.getStore() !== tenant) this.violations.add(`${what} ran in the wrong context`);
    return result as T;
  }

  /** After a failure, no request starts. Those in flight are awaited, so that none outlives the test. */
  async serveAll(queue: Drawn[]): Promise<void> {
    const errors: unknown[] = [];
    const work = async (): Promise<void> => {
      while (queue.length > 0 && errors.length === 0) {
        await this.#serve(queue.shift() as Drawn).catch((error) => errors.push(error));
        await sleep(1);
      }
    };
    await Promise.all(Array.from({ length: WORKERS }, work));
    // A violation comes first, because it can make later requests fail. In the wrong context, nested reads wait for each other's permits.
    assert.deepEqual([...this.violations], []);
    if (errors.length > 0) throw errors[0];
  }

  async #serve(drawn: Drawn): Promise<void> {
    const request = new Request(this, drawn);
    try {
      const rows = await current.run(drawn.tenant, () => request.read());
      if (rows.some((row) => row !== undefined && row.tenant !== drawn.tenant))
        this.violations.add('a request got the row of another tenant');
    } catch (error) {
      const [cause] = error instanceof KeysFailed ? error.errors.values() : [error];
      if (Object(cause).code !== 'LOAD_TIMEOUT' && Object(cause).name !== 'AbortError') throw error;
    } finally {
      await request.finish();
    }
  }

  /** A row that a loader has read too late is not stored, but it is still encoded for that loader. */
  #checked(what: string, text: string): string {
    const { tenant } = JSON.parse(text);
    if (tenant !== 'another') this.checkContext(what, tenant);
    return text;
  }
}

class Request {
  readonly #run: Run;
  readonly #drawn: Drawn;
  readonly #cache: Cache;
  readonly #aborter = new AbortController();
  readonly #queries = new Set<Promise<unknown>>();
  /** The tenant that the connection serves. */
  #connection: string;
  #hasSettled = false;
  #hasStarted = false;

  constructor(run: Run, drawn: Drawn) {
    this.#run = run;
    this.#drawn = drawn;
    this.#cache = run.caches[drawn.cache];
    this.#connection = drawn.tenant;
  }

  async read(): Promise<(Row | undefined)[]> {
    const { tenant, kind, ending, queryMs } = this.#drawn;
    const [cache, key] = [this.#cache, `${tenant}:${this.#drawn.key}`];
    const options: ReadOptions = {
      signal: this.#aborter.signal,
      ...(ending === 'timeout' && { hardTimeout: SHORT_TIMEOUT_MS }),
    };
    if (ending === 'abort') (queryMs < 4 ? queueMicrotask : setImmediate)(() => this.#aborter.abort());
    const load = () => this.#lazily(() => this.#query());
    switch (kind) {
      case 'getOrLoad':
        return [await cache.getOrLoad(key, load, options)];
      case 'getOrLoadMany': {
        const loadMany = (keys: readonly string[]) =>
          this.#lazily(() => this.#query().then((row) => new Map(keys.map((one) => [one, row]))));
        return cache.getOrLoadMany([key, `${tenant}:z`], loadMany, options);
      }
      case 'nested':
        return [
          await cache.getOrLoad(`page:${key}`, () => this.#lazily(() => this.#buildPage(key)), options),
        ];
      case 'wrap':
        return [await cache.wrap(load, { key: () => key })()];
      case 'manager':
        return [await createCacheManager(cache).wrap(key, load)];
      case 'typed': {
        const validate = (value: unknown) => this.#run.checkContext('the schema', tenant, { value });
        const part = cache.part<Row>('typed:', { schema: { '~standard': { validate } } });
        return [await part.getOrLoad(key, load, options), await part.get(key)];
      }
      case 'background': {
        // This loader may outlive its call, so it does not use the request's connection. It must still get the call's context.
        const loadAlone = () =>
          sleep(queryMs).then(() => this.#run.checkContext('a loader', tenant, { tenant }));
        return [await cache.getOrLoad(key, loadAlone, { earlyRefresh: 'background' })];
      }
      case 'get':
        return [await cache.get<Row>(key)];
      case 'delete':
        if (!key.endsWith('hot')) await cache.deleteMany([key, `page:${key}`]);
        return [];
    }
  }

  /** As the documentation of `signal` says, a request that aborts keeps its connection while its loader runs. */
  async finish(): Promise<void> {
    const { situations, violations } = this.#run;
    const isAborted = this.#aborter.signal.aborted;
    this.#hasSettled = true;
    if (isAborted && !this.#hasStarted) situations.abortsBeforeStart++;
    if (isAborted) await Promise.allSettled(this.#queries);
    else if (this.#queries.size > 0 && this.#drawn.ending === 'timeout') situations.timeouts++;
    else if (this.#queries.size > 0) violations.add('a call settled while its loader was running');
    this.#connection = 'another';
  }

  /** The body of every loader. Like the query of an ORM, the result does nothing until its `then` is called. */
  #lazily<T>(start: () => Promise<T>): Promise<T> {
    if (this.#hasSettled) this.#run.violations.add('a loader started after its call had settled');
    this.#hasStarted = true;
    this.#run.checkContext('a loader', this.#drawn.tenant);
    const then: Promise<T>['then'] = (onValue, onError) => {
      this.#run.checkContext('a lazy query', this.#drawn.tenant);
      const query: Promise<T> = start().finally(() => this.#queries.delete(query));
      this.#queries.add(query);
      return query.then(onValue, onError);
    };
    return { then } as Promise<T>;
  }

  async #query(): Promise<Row> {
    const { ending, queryMs, tenant } = this.#drawn;
    await sleep(ending === 'timeout' ? 2 * SHORT_TIMEOUT_MS : queryMs);
    const row = { tenant: this.#connection };
    const toJSON = () => this.#run.checkContext('toJSON', tenant, row);
    return Object.defineProperty({ ...row }, 'toJSON', { value: toJSON });
  }

  /** The nested read starts either before a timeout or after it. */
  async #buildPage(key: string): Promise<Row | undefined> {
    if (this.#drawn.queryMs % 2 === 0) await this.#query();
    return this.#cache.getOrLoad(key, () => this.#query());
  }
}
