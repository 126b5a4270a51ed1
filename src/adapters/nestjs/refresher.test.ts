import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Cache, CacheMemory, createCache } from '../../client/index.js';
import { Refresher } from './refresher.js';

const DAY_MS = 86_400_000;
const threshold = (): number => 3 * DAY_MS;

interface Application {
  readonly cache: Cache;
  readonly refresher: Refresher;
  readonly events: { value: unknown; error?: unknown }[];
}

/** Creates applications that share a value with one day left. */
async function applications(count: number): Promise<Application[]> {
  const memory = new CacheMemory({ maxBytes: '1mb' });
  const all = Array.from({ length: count }, (): Application => {
    const cache = createCache({ memory, ttl: '10d', near: { maxBytes: '1mb', ttl: '1h' } });
    const events: Application['events'] = [];
    return { cache, events, refresher: new Refresher(cache, (event) => events.push(event)) };
  });
  await all[0].cache.set('key', 'old', { ttl: DAY_MS });
  return all;
}

async function settle(all: readonly Application[]): Promise<void> {
  await new Promise(setImmediate);
  await Promise.all(all.map(({ cache }) => cache.settled()));
  await new Promise(setImmediate);
}

test('all processes together refresh once, and the value stays fresh in the meantime', async () => {
  const all = await applications(4);
  let loads = 0;
  let finish = (_value: string): void => {};
  const query = new Promise<string>((resolve) => (finish = resolve));
  const load = (): Promise<string> => {
    loads++;
    return query;
  };
  const values = await Promise.all(all.map(({ refresher }) => refresher.read('key', load, threshold)));
  await new Promise(setImmediate);
  const during = await all[1].cache.get('key');
  finish('new');
  await settle(all);
  assert.deepEqual([values, during, loads], [['old', 'old', 'old', 'old'], 'old', 1]);
  assert.deepEqual(
    all.flatMap(({ events }) => events),
    [{ key: 'key', value: 'new' }],
  );
  assert.equal(await all[1].cache.get('key'), 'new');
});

test('a process does not refresh a value that another one has refreshed since its own check', async () => {
  for (let turns = 0; turns < 40; turns++) {
    const all = await applications(2);
    let loads = 0;
    const load = (): number => ++loads;
    void all[0].refresher.read('key', load, threshold);
    for (let turn = 0; turn < turns; turn++) await undefined;
    await all[1].refresher.read('key', load, threshold);
    await settle(all);
    assert.equal(loads, 1, `the second process began ${turns} turns later`);
  }
});

test('a value that has been expired is not returned', async () => {
  const [{ cache, refresher }] = await applications(1);
  await cache.expire('key');
  assert.equal(await refresher.read('key', () => 'new', threshold), 'new');
});

test('a refreshed value that cannot be encoded is reported, and the previous value stays', async () => {
  const all = await applications(1);
  const [{ cache, refresher, events }] = all;
  await refresher.read<unknown>('key', () => Symbol(), threshold);
  await settle(all);
  assert.deepEqual(
    [events.length, Object(events[0].error).code, await cache.get('key')],
    [1, 'VALUE', 'old'],
  );
});
