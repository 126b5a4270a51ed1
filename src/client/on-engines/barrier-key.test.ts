import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Barriers } from '../../engines/drivers/barriers.js';
import { BarrierKey } from '../../engines/drivers/redis/tags/barrier-key.js';
import type { AtTag } from '../../engines/drivers/redis/tags/tag-invalidation.js';
import { ClientError } from '../../engines/errors/errors.js';
import { warningsOf } from '../../engines/errors/warnings.testkit.js';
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
  const barriers = new Barriers('', world.time);
  let rounds = 0;
  const done = barriers.run('', (cover) => {
    cover('page');
    barriers.raiseFor('page', key);
    return world.after(100, () => rounds++);
  });
  await read(world, done, 1_000);
  return rounds;
}

test('an invalidation runs again if its barrier may have been raised late, but only once while the key stays unreachable', async () => {
  assert.deepEqual([await roundsWith(0), await roundsWith(1), await roundsWith(100)], [1, 2, 2]);
});

test('a barrier is not intact if the key has forgotten its loaders, one of which may have just passed', async () => {
  const neverMs = Date.now();
  const replies = [neverMs, 60_000, neverMs, neverMs];
  const key = new BarrierKey('', (async () => [0, replies.shift()]) as AtTag, new CacheWorld().time);
  const states = [];
  for (const id of 'abcd')
    states.push((await key.raise({ id, prefix: '', startMs: 0, durationMs: 1_500 }, false)).isIntact);
  assert.deepEqual(states, [true, true, false, true]);
});

test('an open circuit breaker stops the question of a loader, but not the commands for a barrier', async () => {
  let commands = 0;
  const at: AtTag = async (_tag, _deadlineMs, _call, options) => {
    if (!options?.isChange) throw new ClientError('NODE_DOWN', 'The circuit breaker is open.');
    commands++;
    return [1, 60_000] as never;
  };
  const key = new BarrierKey('', at, new CacheWorld().time);
  const barrier = { id: 'a', prefix: '', startMs: 0, durationMs: 1_500 };
  await key.raise(barrier, false);
  await key.raise(barrier, true);
  await key.lower(barrier);
  assert.equal(commands, 3);
  await assert.rejects(key.ageOf('', 100), { code: 'NODE_DOWN' });
});

test('a refused login at the node of the key causes a warning, because the invalidation succeeds without it', async () => {
  const cause = new ClientError('AUTHENTICATION', 'Wrong password.');
  const at = () => Promise.reject(new ClientError('NOT_CONNECTED', cause.message, { cause }));
  const key = new BarrierKey('', at, new CacheWorld().time);
  const [warning] = await warningsOf('BARRIER_DENIED', () =>
    key.raise({ id: 'a', prefix: '', startMs: 0, durationMs: 1_500 }, false),
  );
  assert.match(warning, /log in to every node.*Wrong password/);
});
