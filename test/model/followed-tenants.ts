/**
 * The command of the model test for tenants that share their analyses. Each query must return the row of its own tenant, and a write that
 * has resolved must be visible as followed-queries.ts describes.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import type pg from 'pg';
import { awaitedCommand, type Command } from './command-base.js';
import { TENANTS } from './followed-database.js';
import type { FollowedModel } from './followed-model.js';
import { SOURCES } from './followed-pools.js';
import { CACHES } from './options.js';
import type { World } from './world.js';

/** A tenant needs a description, an analysis and a miss before its first hit. While no cache reads the log, it may not get one. */
const MAX_WARMING_ROUNDS = 6;
const SELECT = 'SELECT tenant, version FROM plans WHERE id = 1';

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
