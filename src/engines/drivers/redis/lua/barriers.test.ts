import assert from 'node:assert/strict';
import { beforeEach, test } from 'vitest';
import type { Connection } from '../../../connection/connection.js';
import { onEachServer } from '../redis-server.testkit.js';
import { barrierScript } from './barriers.js';

const HOUR_MS = 3_600_000;

onEachServer('the barriers of a full server', (connect) => {
  let connection: Connection;
  const run = (id: string, ms: number): Promise<unknown> =>
    connection.call(['EVAL', barrierScript.source, 1, 'barriers', id, 'x', ms]);
  const limitMemory = (bytes: number, policy = 'noeviction'): Promise<unknown> =>
    connection.call(['CONFIG', 'SET', 'maxmemory-policy', policy, 'maxmemory', bytes]);

  /** Makes room for a moment, as the first deletes of an invalidation do. */
  async function stopsLoader(): Promise<boolean> {
    await limitMemory(0);
    const ageMs = await run('', 0);
    await limitMemory(1);
    return ageMs !== -1;
  }

  beforeEach(async () => {
    connection = await connect();
    await connection.call(['FLUSHALL']);
    // Otherwise, a server on a busy machine may accept writes while it is still evicting.
    await connection.call([
      'CONFIG',
      'SET',
      'maxmemory-eviction-tenacity',
      100,
      'lazyfree-lazy-eviction',
      'no',
    ]);
  });

  test('barriers are raised, renewed and lowered', async () => {
    await limitMemory(1);
    await assert.rejects(run('a', HOUR_MS), { replyCode: 'OOM' });
    assert.equal(await stopsLoader(), true);
    await run('b', HOUR_MS);
    const [wasUp] = (await run('a', HOUR_MS)) as number[];
    assert.equal(wasUp, 1);
    await run('a', 0);
    assert.equal(await stopsLoader(), true);
    await run('b', 0);
    assert.equal(await stopsLoader(), false);
  });

  test('a barrier that is evicted at once is not reported as lost, which would repeat its invalidation in vain', async () => {
    await limitMemory(1, 'volatile-lru');
    for (let i = 0; i < 2; i++) await assert.rejects(run('a', HOUR_MS), { replyCode: 'OOM' });
  });
});
