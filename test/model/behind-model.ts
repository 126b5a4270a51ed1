/**
 * The model test of a standalone server that may be behind. The server keeps the old value of every key, as if the deletes had
 * gone elsewhere. Whichever way a cache reads, it must then return the loader's value, and the old one only if the loader fails.
 * Once the server is the only primary again, it must serve hits again.
 *
 * MODEL_SEED sets the seed.
 */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import type { Cache } from '#layers/client';
import { eventually, succeeds } from '../harness/eventually.js';

const KEYS = ['a', 'b', 'c'];
const READS = 60;
/** After this many reads, a key is in whatever near cache there is. */
const WARMING_READS = 30;

const reads = fc.record({
  method: fc.constantFrom('getOrLoad', 'getOrLoadMany', 'nested', 'get', 'getMany', 'has', 'getOrTicket'),
  key: fc.constantFrom(...KEYS),
  fails: fc.boolean(),
  staleWhileRevalidate: fc.constantFrom(0, 60_000),
});
type Read = typeof reads extends fc.Arbitrary<infer T> ? T : never;

export interface Trouble {
  /** Resolves when the server is behind, and the cache has had the time to notice that it is promised. */
  begin(): Promise<void>;
  end?(): Promise<void>;
}

export async function checkServerBehind(cache: Cache, trouble: Trouble): Promise<void> {
  await eventually(() => succeeds(cache.ready()), 'the cache is ready');
  const codes = new Set<unknown>();
  cache.on('cacheError', ({ error }) => codes.add((error as { code?: unknown }).code));
  for (const key of KEYS) await cache.set(key, 'old');
  for (let i = 0; i < WARMING_READS; i++) assert.deepEqual(await cache.getMany(KEYS), ['old', 'old', 'old']);
  await trouble.begin();
  const seed = Number(process.env['MODEL_SEED'] ?? 1);
  for (const read of fc.sample(reads, { numRuns: READS, seed, unbiased: true })) {
    const hasLoader = ['getOrLoad', 'getOrLoadMany', 'nested'].includes(read.method);
    const expected = hasLoader ? (read.fails ? 'old' : 'new') : undefined;
    assert.equal(await run(cache, read), expected, `a wrong result of ${JSON.stringify(read)}`);
  }
  assert.ok(codes.has('BEHIND'), 'the cause is reported');
  if (trouble.end === undefined) return;
  await trouble.end();
  await eventually(async () => (await cache.get('a')) === 'old', 'the server gives hits again');
}

async function run(cache: Cache, { method, key, fails, staleWhileRevalidate }: Read): Promise<unknown> {
  const options = { staleWhileRevalidate };
  const load = async (): Promise<string> =>
    fails ? Promise.reject(new Error('The database is down.')) : 'new';
  switch (method) {
    case 'getOrLoad':
      return cache.getOrLoad(key, load, options);
    case 'getOrLoadMany':
      return (await cache.getOrLoadMany([key], async () => new Map([[key, await load()]]), options))[0];
    case 'nested':
      return cache.getOrLoad(KEYS.find((other) => other !== key) as string, () => cache.getOrLoad(key, load));
    case 'get':
      return cache.get(key);
    case 'getMany':
      return (await cache.getMany([key]))[0];
    case 'has':
      return (await cache.has(key)) ? 'old' : undefined;
    case 'getOrTicket':
      return (await cache.getOrTicket(key, options)).value;
  }
}
