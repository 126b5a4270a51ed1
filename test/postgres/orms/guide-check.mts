/**
 * The part that all programs of guide-programs.ts share. It uses the published package as an application does, and receives
 * its servers from ../orms-in-the-guide.long.test.ts.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { createCache } from 'nuthatch';
import { followPostgres } from 'nuthatch/postgres';
import pg from 'pg';

/** With this type, the compiler checks that `getOrLoad` resolves to the result of a lazy query. */
type Read = (key: string, id: number) => Promise<{ name: string } | null | undefined>;

/** On a busy machine, the analysis of a query can be too late for its first loads. */
export const MAX_ATTEMPTS = 100;

export const [cacheUrl, url, standbyUrl] = process.argv.slice(2);

/** The codes and messages of the warnings that Nuthatch has emitted. */
export const warnings: string[] = [];
process.on('warning', (warning: Error & { code?: string }) => {
  if (warning.code?.startsWith('NUTHATCH')) warnings.push(`${warning.code}: ${warning.message}`);
});

/** Two instances of the application share the cache. */
const caches = [1, 2].map(() =>
  createCache({ url: cacheUrl, prefix: `${process.pid}:`, ttl: '1h', lease: '1m', deadline: '30s' }),
);
const [cache] = caches;
export const [followed, peer] = caches.map((one) =>
  followPostgres(one, { url, maxLag: '1m', replicas: standbyUrl ? [standbyUrl] : [] }),
);
await Promise.all([followed.ready(), peer.ready()]);

export const writer = new pg.Pool({ connectionString: url, allowExitOnIdle: true });

/** Changes a row of `table`, and waits until the cache reflects that. */
export async function rename(table: string, id: number, name: string): Promise<void> {
  await writer.query(`UPDATE ${table} SET name = $1 WHERE id = $2`, [name, id]);
  await followed.caughtUp();
}

/** Asserts that two concurrent reads are cached, that each depends on just its own row, and that nothing causes a warning. */
export async function check(read: Read, table = 'public.users'): Promise<void> {
  const readBoth = async () => {
    const before = cache.stats().loads;
    const users = await Promise.all([1, 2].map((id) => read(`user:${id}`, id)));
    return { names: users.map((user) => user?.name), loads: cache.stats().loads - before };
  };
  const dependencies = () =>
    Promise.all([1, 2].map(async (id) => (await followed.explain(`user:${id}`)).dependsOn));
  for (let attempt = 0; attempt < MAX_ATTEMPTS && warnings.length === 0; attempt++) {
    await readBoth();
    await followed.caughtUp();
    if ((await dependencies()).every((found) => typeof found === 'object')) break;
    await sleep(50);
  }
  assert.deepEqual(warnings, []);
  assert.deepEqual(await dependencies(), [{ [table]: [{ id: ['1'] }] }, { [table]: [{ id: ['2'] }] }]);
  assert.deepEqual(await readBoth(), { names: [`Ada of ${table}`, `Bob of ${table}`], loads: 0 });
  await rename(table, 1, 'Grace');
  assert.deepEqual(await readBoth(), { names: ['Grace', `Bob of ${table}`], loads: 1 });
  await followed.caughtUp();
  assert.deepEqual(await readBoth(), { names: ['Grace', `Bob of ${table}`], loads: 0 });
  assert.deepEqual(
    { warnings, imprecise: followed.stats().impreciseQueries },
    { warnings: [], imprecise: [] },
  );
}

/**
 * Runs more loads than the ORM's own pool has connections, among other queries. Each value must depend on just its own rows.
 *
 * @param loadPost Reads a post, and then reads it again with its user, inside a transaction.
 */
export async function checkBusyPool(loadPost: (id: number) => Promise<unknown>): Promise<void> {
  const ids = Array.from({ length: 12 }, (_, at) => at + 1);
  const expected = ids.map((id) => ({
    'public.posts': [{ id: [`${id}`] }],
    'public.users': [{ id: [`${(id % 2) + 1}`] }],
  }));
  // The machine may be too busy for an analysis, but no other warning may occur.
  const unexpected = () => warnings.filter((text) => !text.includes('no free connection'));
  let found: unknown;
  for (let attempt = 0; attempt < MAX_ATTEMPTS && unexpected().length === 0; attempt++) {
    const keyOf = (id: number): string => `post:${attempt}:${id}`;
    await Promise.all(ids.flatMap((id) => [followed.getOrLoad(keyOf(id), () => loadPost(id)), loadPost(id)]));
    await followed.caughtUp();
    found = await Promise.all(ids.map(async (id) => (await followed.explain(keyOf(id))).dependsOn));
    if (isDeepStrictEqual(found, expected)) break;
  }
  assert.deepEqual(unexpected(), []);
  assert.deepEqual(found, expected);
  warnings.length = 0;
}

/** Asserts that a read which ignores the advice of the guide causes this warning. */
export async function checkWarning(read: Read, pattern: RegExp): Promise<void> {
  await read('without the advice', 1);
  for (let attempt = 0; attempt < MAX_ATTEMPTS && warnings.length === 0; attempt++) await sleep(50);
  assert.match(warnings.join('\n'), pattern);
}

/** A program that has closed its ORM must exit by itself. The others do not wait for their idle connections. */
export async function finish(isClosed: boolean): Promise<void> {
  await Promise.all(caches.map((one) => one.close()));
  if (!isClosed) process.exit(0);
}
