import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, test } from 'vitest';
import { TAKEOVER_MS } from '../../../../store/index.js';
import type { Connection } from '../../../connection/connection.js';
import { onEachServer } from '../redis-server.testkit.js';
import { barrierScript } from './barriers.js';

const HOUR_MS = 3_600_000;

/** The script uses the clock of the server, which a test cannot advance. */
const outlastAssumedBarrier = () => sleep(2 * TAKEOVER_MS);

onEachServer('the barriers of a full server', (connect) => {
  let connection: Connection;
  const run = (id: string, ms: number, prefix = 'x'): Promise<unknown> =>
    connection.call(['EVAL', barrierScript.source, 1, 'barriers', id, prefix, ms]);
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
    await stopsLoader();
    await outlastAssumedBarrier();
    assert.equal(await stopsLoader(), true);
    await run('b', HOUR_MS);
    const [wasUp] = (await run('a', HOUR_MS)) as number[];
    assert.equal(wasUp, 1);
    await run('a', 0);
    assert.equal(await stopsLoader(), true);
    await run('b', 0);
    assert.equal(await stopsLoader(), false);
  });

  test('a loader waits for a moment if the key has been lost, even if another barrier has created it again', async () => {
    await limitMemory(0);
    for (const isRecreated of [false, true]) {
      await run('a', HOUR_MS);
      await connection.call(['DEL', 'barriers']);
      if (isRecreated) await run('b', HOUR_MS, 'x62');
      assert.notEqual(await run('', 0, 'x61'), -1);
      await outlastAssumedBarrier();
      assert.equal(await run('', 0, 'x61'), -1);
    }
  });

  test('the key outlives ordinary values if a loader has used it, and is otherwise removed', async () => {
    await limitMemory(0);
    await run('a', HOUR_MS);
    await run('a', 0);
    assert.equal(await connection.call(['EXISTS', 'barriers']), 0);
    await run('', 0);
    assert.ok(Number(await connection.call(['PTTL', 'barriers'])) > 7 * 24 * HOUR_MS);
  });

  test('a barrier that is evicted at once is not reported as lost, which would repeat its invalidation in vain', async () => {
    await limitMemory(1, 'volatile-lru');
    for (let i = 0; i < 2; i++) await assert.rejects(run('a', HOUR_MS), { replyCode: 'OOM' });
  });
});
