import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Backpressure } from '../../engines/connection/backpressure.js';
import { Barriers } from '../../engines/drivers/barriers.js';
import { BarrierKey } from '../../engines/drivers/redis/tags/barrier-key.js';
import type { AtTag } from '../../engines/drivers/redis/tags/tag-invalidation.js';
import { ClientError } from '../../engines/errors/errors.js';
import { CacheWorld, read } from '../cache-world.testkit.js';

/** Returns how often a slow invalidation runs if that many commands for its barrier fail, and the others find it up. */
async function roundsWith(failures: number): Promise<number> {
  const world = new CacheWorld();
  let commands = 0;
  const at = async (): Promise<number[]> => {
    if (commands++ < failures) throw new ClientError('CONNECTION_LOST', 'No reply.', { mayHaveRun: true });
    return [1, 60_000];
  };
  const key = new BarrierKey('', at as AtTag, world.time);
  const barriers = new Barriers('', world.time, new Backpressure(world.time, 1_000, 100));
  let rounds = 0;
  const done = barriers.run('', (cover) => {
    cover('page');
    barriers.raiseFor('page', key);
    return world.after(100, () => rounds++);
  });
  await read(world, done, 1_000);
  return rounds;
}

test('an invalidation runs again if its barrier may have been raised late, but not while the key stays unreachable', async () => {
  assert.deepEqual([await roundsWith(0), await roundsWith(1), await roundsWith(100)], [1, 2, 1]);
});

test('an open circuit breaker stops the question of a loader, but not the commands for a barrier', async () => {
  let commands = 0;
  const at: AtTag = async (_tag, _deadlineMs, _call, isChange) => {
    if (!isChange) throw new ClientError('NODE_DOWN', 'The circuit breaker is open.');
    commands++;
    return [1, 60_000] as never;
  };
  const key = new BarrierKey('', at, new CacheWorld().time);
  const barrier = { id: 'a', prefix: '', startMs: 0 };
  await key.raise(barrier, false);
  await key.raise(barrier, true);
  await key.lower(barrier);
  assert.equal(commands, 3);
  await assert.rejects(key.ageOf('', 100), { code: 'NODE_DOWN' });
});
