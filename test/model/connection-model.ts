/**
 * The model test of loaders on real connections. Unlike those of owner-model.ts, its requests release their connection as soon
 * as they abort, so a running loader can find it serving another tenant. Each tenant has its own search path.
 *
 * The requests make followed and plain reads through small pools, which are tracked in every possible way. Every answer must have
 * the row of its own tenant, and a row that is rolled back may reach only its writer.
 */
import assert from 'node:assert/strict';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import pg from 'pg';
import type { TestContext } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { type FollowedCache, followPostgres } from '#src/postgres/index.js';
import { eventually, succeeds } from '../harness/eventually.js';
import type { TestPostgres } from '../harness/postgres.js';
import { Shop } from '../postgres/shop.js';
import { SCHEMA, USER } from '../postgres/tracked-shop.js';
import type { ModelEngine } from './engines.js';

const WORKERS = 4;
/** Without a spare connection, the loaders that also use the pool would deadlock even without a cache. */
const CONNECTIONS = WORKERS + 1;
const REQUESTS_PER_ROUND = 150;
/** The keys change this often, because a hit tests nothing once the value is known to be right. */
const REQUESTS_PER_KEY = 15;
/** It can take more rounds than were asked for until a loader has read the row of another tenant. */
const MAX_EXTRA_ROUNDS = 100;
const USER_OF_TENANT = { public: 'Ada', other: 'Eve' };

const requests = fc.record({
  tenant: fc.constantFrom('public', 'other'),
  isFollowed: fc.boolean(),
  kind: fc.constantFrom('single', 'batch', 'nested', 'second query', 'after pool', 'beside pool', 'callback'),
  isInTransaction: fc.constantFrom(false, false, false, true),
  rollsBack: fc.boolean(),
  aborts: fc.boolean(),
  pauseMs: fc.integer({ min: 0, max: 6 }),
  idleMs: fc.integer({ min: 0, max: 4 }),
});
type Drawn = typeof requests extends fc.Arbitrary<infer T> ? T : never;
type Reads = Pick<FollowedCache, 'getOrLoad' | 'getOrLoadMany'>;

export async function runConnectionModel(
  t: TestContext,
  postgres: TestPostgres,
  start: () => Promise<ModelEngine>,
  rounds: number,
): Promise<void> {
  const engine = await start();
  t.onTestFinished(() => engine.stop());
  await engine.reset();
  const shop = await Shop.create(t, postgres, SCHEMA);
  await using cache = createCache({ ...engine.storage(0, false).options, deadline: '10s' });
  await eventually(() => succeeds(cache.ready()), 'the cache is ready');
  const followed = followPostgres(cache, { url: shop.url(), maxLag: '1m' });
  await followed.ready();
  let seed = Number(process.env['MODEL_SEED'] ?? 1);
  for (const tracks of ['pool', 'clients'])
    for (const options of [false, true].map((cache) => ({ cache, settingsInKeys: ['search_path'] }))) {
      const pool = new pg.Pool({ connectionString: shop.url('shop'), max: CONNECTIONS });
      t.onTestFinished(() => pool.end());
      if (tracks === 'pool') followed.track(pool, options);
      else pool.on('connect', (client) => followed.track(client, options));
      const run = new Run(cache, followed, pool);
      for (let round = 0; round < rounds || run.foreignRows === 0; round++) {
        assert.ok(round < rounds + MAX_EXTRA_ROUNDS, 'no connection is passed on while a loader uses it');
        await run.play(++seed);
        const details = JSON.stringify({ tracks, ...options, ...run.wronged });
        assert.equal(run.wronged, undefined, `a request got the row of another tenant: ${details}`);
      }
    }
}

class Run {
  /** How often a loader has read the row of another tenant. */
  foreignRows = 0;
  /** The first request that has received such a row. */
  wronged: Drawn | undefined;
  #lastId = 100;
  readonly #cache: Cache;
  readonly #followed: FollowedCache;
  readonly #pool: pg.Pool;

  constructor(cache: Cache, followed: FollowedCache, pool: pg.Pool) {
    this.#cache = cache;
    this.#followed = followed;
    this.#pool = pool;
  }

  async play(seed: number): Promise<void> {
    const queue = fc.sample(requests, { numRuns: REQUESTS_PER_ROUND, seed, unbiased: true }).entries();
    const work = async (): Promise<void> => {
      for (const [at, drawn] of queue)
        await this.#serve(drawn, `${drawn.tenant}:${seed}:${Math.floor(at / REQUESTS_PER_KEY)}`);
    };
    await Promise.all(Array.from({ length: WORKERS }, work));
    await this.#cache.settled();
  }

  async #serve(drawn: Drawn, key: string): Promise<void> {
    await sleep(drawn.idleMs);
    const client = await this.#pool.connect();
    const aborter = new AbortController();
    try {
      await client.query(`SET search_path TO ${drawn.tenant}`);
      if (drawn.isInTransaction) await client.query('BEGIN');
      if (drawn.isInTransaction && drawn.rollsBack)
        await this.#assertRollsBack(drawn, ++this.#lastId, client);
      const names = [await this.#read(drawn, key, client, aborter)].flat();
      if (names.some((name) => name !== USER_OF_TENANT[drawn.tenant])) this.wronged ??= drawn;
    } catch (error) {
      if (error !== aborter.signal.reason) throw error;
    } finally {
      if (drawn.isInTransaction) await client.query('COMMIT');
      client.release();
    }
  }

  /** Reads a row that the transaction has added, takes it back, and reads the same key again. */
  async #assertRollsBack({ isFollowed, tenant }: Drawn, id: number, client: pg.PoolClient): Promise<void> {
    const reads = (isFollowed ? this.#followed : this.#cache) as Reads;
    const read = () =>
      reads.getOrLoad(`${tenant}:added:${id}`, async () => (await client.query(USER, [id])).rowCount);
    await client.query(`SAVEPOINT before; INSERT INTO users (id) VALUES (${id})`);
    await read();
    await client.query('ROLLBACK TO before');
    assert.equal(await read(), 0, 'a row was cached that has been rolled back');
  }

  #read(drawn: Drawn, key: string, client: pg.PoolClient, aborter: AbortController): Promise<unknown> {
    const reads = (drawn.isFollowed ? this.#followed : this.#cache) as Reads;
    const options = { signal: aborter.signal };
    const pause = async (): Promise<void> => {
      if (drawn.aborts) aborter.abort();
      await sleep(drawn.pauseMs);
    };
    const query = async (): Promise<string> => {
      const [{ name }] = (await client.query(USER, [1])).rows;
      if (name !== USER_OF_TENANT[drawn.tenant]) this.foreignRows++;
      return name;
    };
    const load = (): Promise<string> => pause().then(query);
    const usePool = () => this.#pool.query('SELECT name FROM public.teams WHERE id = 1');
    switch (drawn.kind) {
      case 'single':
        return reads.getOrLoad(key, load, options);
      case 'batch': {
        const loadMany = (keys: readonly string[]) =>
          load().then((name) => new Map(keys.map((one) => [one, name])));
        return reads.getOrLoadMany([key, `second:${key}`], loadMany, options);
      }
      case 'nested':
        return reads.getOrLoad(`page:${key}`, () => pause().then(() => reads.getOrLoad(key, query)), options);
      case 'second query':
        return reads.getOrLoad(key, () => query().then(load), options);
      case 'after pool':
        return reads.getOrLoad(key, () => pause().then(usePool).then(query), options);
      case 'beside pool': {
        const loadBoth = () => Promise.all([usePool(), setImmediate().then(query)]).then(([, name]) => name);
        return reads.getOrLoad(key, () => pause().then(loadBoth), options);
      }
      case 'callback': {
        const loadInCallback = () => new Promise((resolve) => client.query(USER, [1], () => resolve(load())));
        return reads.getOrLoad(key, loadInCallback, options);
      }
    }
  }
}
