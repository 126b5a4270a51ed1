import assert from 'node:assert/strict';
import { Registry } from 'prom-client';
import { test } from 'vitest';
import { prometheusMetrics } from '#layers/metrics';
import { PostgresWorld } from '#src/postgres/postgres-world.testkit.js';

test('the metrics show the role, the lag and the problems of a cache that follows PostgreSQL', async () => {
  const world = new PostgresWorld();
  const [{ cache, followed }] = await world.start(1);
  const register = new Registry();
  prometheusMetrics({ cache, register, name: 'shop' });
  const scrape = async (): Promise<Record<string, number>> => {
    const lines = (await register.metrics()).matchAll(
      /^nuthatch_cache_postgres_(\w+){cache="shop",publication="nuthatch"(?:,role="(\w+)")?} (.*)$/gm,
    );
    return Object.fromEntries([...lines].map(([, name, role, value]) => [role ?? name, Number(value)]));
  };
  const lag = () => ({ lag_seconds: followed.stats().lagMs / 1000 });
  world.db.begin().write(world.db.users, 1).write(world.db.users, 2).commit();
  await world.pass(100);
  const healthy = { reader: 1, spare: 0, waiting: 0, behind: 0, problems: 0 };
  const totals = {
    changed_rows_total: 2,
    resets_total: 1,
    untrusted_reads_total: 0,
    own_statements_total: 0,
  };
  assert.deepEqual(await scrape(), { ...healthy, ...totals, ...lag() });
  world.db.shutDown();
  await world.pass(6_000);
  assert.deepEqual(await scrape(), {
    ...healthy,
    ...totals,
    ...lag(),
    reader: 0,
    waiting: 1,
    behind: 1,
    problems: 1,
  });
});
