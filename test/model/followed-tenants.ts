/**
 * The commands of the model test for tenants that share their analyses or their keys. Each query and each loader must return the row of its
 * own tenant, and a write that has resolved must be visible as followed-queries.ts describes.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import pg from 'pg';
import { awaitedCommand, type Command } from './command-base.js';
import { TENANTS, TRACK_OPTIONS } from './followed-database.js';
import type { FollowedModel } from './followed-model.js';
import { SOURCES } from './followed-pools.js';
import { CACHES } from './options.js';
import type { World } from './world.js';

/** A tenant needs a description, an analysis and a miss before its first hit. While no cache reads the log, it may not get one. */
const MAX_WARMING_ROUNDS = 6;
const SELECT = 'SELECT tenant, version FROM plans WHERE id = 1';

const ACCOUNT = 'SELECT tenant FROM own_account';
const UPDATE_ACCOUNT = 'UPDATE own_account SET tenant = tenant RETURNING tenant';
/** The ways to name a tenant: a statement before the read, and that of the loader. WHO stands for the tenant. */
const LOGINS: { readonly before?: string; readonly load: string }[] = [
  { load: `SET LOCAL app.tenant = WHO; ${ACCOUNT}` },
  { load: `SELECT log_in(WHO); ${ACCOUNT}` },
  { before: 'SET app.tenant = WHO', load: UPDATE_ACCOUNT },
  { before: 'SELECT log_in(WHO)', load: UPDATE_ACCOUNT },
  { before: 'SELECT log_in(WHO)', load: ACCOUNT },
];

export function loginCommands(modelOf: (world: World) => FollowedModel): fc.Arbitrary<Command> {
  return fc.shuffledSubarray(LOGINS, { minLength: 2 }).chain((logins) =>
    awaitedCommand(`each tenant loads ${JSON.stringify(logins)}`, async (world, cache) => {
      const model = modelOf(world);
      const followed = model.follow()[cache];
      // A new pool has not yet seen the name of the setting.
      const pool = new pg.Pool({ connectionString: model.database.url }).on('error', () => {});
      followed.track(pool, TRACK_OPTIONS);
      const clients = await Promise.all([pool.connect(), pool.connect()]);
      try {
        for (const login of logins)
          for (const reads of [world.caches[cache], followed]) await readAccounts(reads, clients, login);
      } finally {
        for (const client of clients) client.release();
        await pool.end();
      }
    }),
  );
}

/** All tenants read one key, two at a time, so that some of them could join a load and others could find its value. */
async function readAccounts(
  reads: { getOrLoad(key: string, loader: () => Promise<unknown>): Promise<unknown> },
  clients: readonly pg.PoolClient[],
  { before, load }: (typeof LOGINS)[number],
): Promise<void> {
  for (const pair of [TENANTS.slice(0, 2), TENANTS.slice(2)]) {
    const send = async (text: string, at: number): Promise<unknown> =>
      [await clients[at].query(text.replace('WHO', `'${pair[at]}'`))].flat().at(-1)?.rows[0]?.tenant;
    await Promise.all(pair.map((_, at) => send(before ?? 'RESET app.tenant', at)));
    const found = await Promise.all(pair.map((_, at) => reads.getOrLoad('account', () => send(load, at))));
    assert.deepEqual(found, pair, `${load} returned the accounts of ${found} to ${pair}`);
  }
}

export function tenantCommands(modelOf: (world: World) => FollowedModel): fc.Arbitrary<Command> {
  const shape = {
    source: fc.constantFrom(...SOURCES),
    readsByPath: fc.boolean(),
    writesByPath: fc.boolean(),
  };
  return fc.record(shape).chain((drawn) =>
    awaitedCommand(`each tenant writes ${JSON.stringify(drawn)}`, async (world, writer) => {
      const { pools } = modelOf(world);
      const read = async (tenant: string, cache: number, oldest = 0): Promise<void> => {
        const [row] = await sendAs(tenant, pools.of(cache, drawn.source), SELECT, drawn.readsByPath);
        assert.ok(
          row['tenant'] === tenant && row['version'] >= oldest,
          `${SELECT} returned ${JSON.stringify(row)} for ${tenant} in cache ${cache}. The versions from ${oldest} on are allowed.`,
        );
      };
      const isWarm = async (cache: number): Promise<boolean> => {
        const before = pools.hits(cache);
        for (const tenant of TENANTS) await read(tenant, cache);
        return pools.hits(cache) >= before + TENANTS.length;
      };
      for (const cache of CACHES)
        for (let round = 0; round < MAX_WARMING_ROUNDS && !(await isWarm(cache)); round++) await sleep(round);

      // This key lacks the tenant, so its value must never reach the next one.
      const followed = modelOf(world).follow()[writer];
      for (const tenant of TENANTS) {
        const load = () => sendAs(tenant, pools.of(writer, 'pool'), SELECT, true);
        const [row] = await followed.getOrLoad<pg.QueryResultRow[]>('plan', load);
        assert.equal(row['tenant'], tenant, 'a loader has shared the row of a tenant');
      }

      const isBound = (cache: number): boolean =>
        cache === writer || !(world.mayLag(cache) || world.isDenied(writer, 'deleteByTag'));
      for (const tenant of TENANTS) {
        const version = world.tick();
        const update = `UPDATE plans SET version = ${version} WHERE id = 1`;
        await sendAs(tenant, pools.of(writer, drawn.source), update, drawn.writesByPath);
        for (const cache of CACHES.filter(isBound)) await read(tenant, cache, version);
      }
    }),
  );
}

async function sendAs(
  tenant: string,
  pool: pg.Pool,
  text: string,
  byPath: boolean,
): Promise<pg.QueryResultRow[]> {
  if (!byPath) return (await pool.query(text.replace('plans', `${tenant}.plans`))).rows;
  const client = await pool.connect();
  try {
    await client.query(`SET search_path = ${tenant}, public`);
    return (await client.query(text)).rows;
  } finally {
    await client.query('RESET search_path').finally(() => client.release());
  }
}
