import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import { CacheWorld, read } from '../cache-world.testkit.js';

test('a cache warns of deadlines that are missed again and again, but not of pauses or outages', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const world = new CacheWorld();
  const cache = world.cache({ deadline: '250ms' });
  const readEvery = async (ms: number, count: number): Promise<void> => {
    for (let i = 0; i < count; i++) await read(world, cache.getOrLoad('k', String), ms);
  };
  world.failure = new ClientError('NOT_CONNECTED', 'The server is down.');
  await readEvery(2_000, 20);
  world.failure = new ClientError('DEADLINE', 'The reply is late.');
  await readEvery(10, 200);
  await readEvery(61_000, 20);
  assert.equal(warn.mock.calls.length, 0);

  await readEvery(5_000, 9);
  assert.equal(warn.mock.calls.length, 0);
  // A read that a replica has answered instead of its primary counts too.
  world.hosts[0].onSlowRead?.();
  assert.equal(warn.mock.calls.length, 1);
  assert.match(
    JSON.stringify(warn.mock.calls[0]),
    /deadline of 250 ms.*NUTHATCH_SLOW_SERVER.*raise the `deadline` option/,
  );
});
