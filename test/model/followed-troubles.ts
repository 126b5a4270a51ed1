/**
 * The commands of the model test that surround cached queries with trouble:
 *
 *   - Another database with the same tables is followed under the same name. Each query must return the rows of its own.
 *   - A connection stalls, and its pool has a time limit. A call may time out only if PostgreSQL has left a statement unanswered for that
 *     long. Afterwards, the pool has the same single connection, which is outside of any transaction.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import pg from 'pg';
import { vi } from 'vitest';
import { type FollowedCache, followPostgres } from '#src/postgres/index.js';
import { CatalogKeeper } from '#src/postgres/log/catalog-keeper.js';
import { StallingProxy } from '../postgres/stalling-proxy.js';
import { awaitedCommand, type Command } from './command-base.js';
import type { FollowedModel } from './followed-model.js';
import type { World } from './world.js';

const LIMIT_MS = 100;
const PATIENT = { query_timeout: 600_000 };
/** A statement needs an analysis and a miss before its first hit. While no cache reads the log, it may not get one. */
const MAX_ROUNDS = 40;

/** A connection stalls when it sends one of these. They are the question about the session, the analysis, the probe and the query. */
const STALLS_AT = ['json_build_array', 'debug_print_rewritten', 'RECURSIVE parts', 'WITH step', 'AS stalled'];

let statements = 0;

export function troubleCommands(modelOf: (world: World) => FollowedModel): fc.Arbitrary<Command> {
  const followTwo = awaitedCommand('follow two databases under one name', async (world, cache) => {
    const model = modelOf(world);
    const sides: { url: string; followed: FollowedCache; pool: pg.Pool }[] = [];
    const haveHits = () => sides.every(({ followed }) => followed.stats().cachedQueries?.served);
    // Two readers that start together do not find each other at once either. Only the keys then keep their results apart.
    using _ = vi.spyOn(CatalogKeeper.prototype, 'findsRivalAtStart').mockResolvedValue(false);
    try {
      for (const url of [model.database.url, await model.database.twinUrl()]) {
        const followed = followPostgres(world.caches[cache], { url, name: 'twins', maxLag: '1m' });
        const pool = new pg.Pool({ connectionString: url }).on('error', () => {});
        sides.push({ url, followed, pool: followed.track(pool, { cache: true }) });
        if (!(await model.succeeds(cache, followed.ready()))) return;
      }
      for (let round = 0; round < MAX_ROUNDS && !haveHits(); round++, await sleep(round))
        for (const { url, pool } of sides) {
          const [{ name }] = (await pool.query('SELECT name FROM origin')).rows;
          assert.ok(url.endsWith(`/${name}`), `A query on ${url} returned the row of ${name}.`);
        }
    } finally {
      await Promise.all(sides.flatMap(({ followed, pool }) => [followed.close(), pool.end()]));
    }
  });

  const shape = {
    at: fc.constantFrom(...STALLS_AT),
    pipeline: fc.boolean(),
    isSingle: fc.boolean(),
    hasInvalidQuery: fc.boolean(),
  };
  const stall = fc.record(shape).chain((drawn) =>
    awaitedCommand(`stall ${JSON.stringify(drawn)}`, async (world, cache) => {
      const model = modelOf(world);
      const url = new URL(model.database.url);
      const proxy = await StallingProxy.start(Number(url.port));
      url.port = `${proxy.port}`;
      const followed = model.follow()[cache];
      const options = { connectionString: url.href, query_timeout: LIMIT_MS, pipeline: drawn.pipeline };
      const pool = new pg.Pool({ ...options, idleTimeoutMillis: 0 } as pg.PoolConfig).on('error', () => {});
      if (drawn.isSingle) pool.on('connect', (client) => followed.track(client, { cache: true }));
      else followed.track(pool, { cache: true });
      try {
        await stallOnce(pool, model.pools.of(cache, 'pool'), proxy, drawn);
      } finally {
        proxy.resume();
        await pool.end().finally(() => proxy.stop());
      }
    }),
  );

  return fc.oneof({ arbitrary: followTwo, weight: 1 }, { arbitrary: stall, weight: 3 });
}

async function stallOnce(
  pool: pg.Pool,
  healthy: pg.Pool,
  proxy: StallingProxy,
  { at, hasInvalidQuery }: { readonly at: string; readonly hasInvalidQuery: boolean },
): Promise<void> {
  const patiently = (text: string, through: Pick<pg.Pool, 'query'> = pool) =>
    through.query({ text, ...PATIENT } as pg.QueryConfig);
  const pidOf = async () => (await patiently('SELECT pg_backend_pid() AS pid')).rows[0].pid;
  const pid = await pidOf();
  const alias = `u${statements++}`;
  // Each round misses. The alias makes it a new statement, which needs an analysis.
  const missIn = (round: number): string =>
    `SELECT t.id AS stalled FROM users ${alias} JOIN teams t ON t.id = ${alias}.team WHERE ${alias}.id = ${100 + round}`;
  // Its analysis fails. pool.query would close the connection after the error.
  for (let round = 0; round < 3 && hasInvalidQuery; round++) {
    const client = await pool.connect();
    const invalid = patiently(`SELECT missing FROM users ${alias}`, client).finally(() => client.release());
    await assert.rejects(invalid, { code: '42703' });
  }

  for (let round = 0; round < MAX_ROUNDS / 4 && !proxy.hasStalled; round++, await sleep(round)) {
    if (round === (at === 'AS stalled' ? 5 : 0)) proxy.stallAt(at);
    const read = patiently(missIn(round));
    await Promise.race([read, proxy.stalled]);
    if (proxy.hasStalled) {
      // This caller may wait for the stalled one.
      const behind = assertKeepsLimit(healthy, missIn(round));
      await Promise.all([behind, sleep(2 * LIMIT_MS).then(() => proxy.resume())]);
    }
    assert.deepEqual((await read).rows, []);
  }
  if (proxy.hasStalled) await sleep(2 * LIMIT_MS);
  proxy.resume();

  // These times differ inside a transaction. A query with parameters would make them differ too.
  const [{ is_new: isNew }] = (await patiently('SELECT now() = statement_timestamp() AS is_new')).rows;
  assert.deepEqual(
    { isNew, pid: await pidOf(), connections: pool.totalCount },
    { isNew: true, pid, connections: 1 },
    'The stall has changed the connection of the application.',
  );
}

/** Sends a call with a time limit behind one that may wait for the cache. A busy machine can make PostgreSQL miss that limit. */
async function assertKeepsLimit(pool: pg.Pool, first: string): Promise<void> {
  const client = await pool.connect();
  const waiting = client.query(first);
  const isJustified = await new Promise<boolean>((resolve) => {
    const config = { text: 'SELECT 1', query_timeout: LIMIT_MS };
    client.query(config, (error) => resolve(!error || Reflect.get(client, 'readyForQuery') === false));
  });
  await waiting.finally(() => client.release());
  assert.ok(isJustified, 'A call has timed out although PostgreSQL had nothing to answer.');
}
