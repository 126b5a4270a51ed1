/** The Next.js handlers on a Redis that is full and does not evict, so that it can delete keys but cannot store any. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { test } from 'vitest';
import { type NextCacheHandler, openHandler } from '#src/adapters/next/create-cache-handler.js';
import { cachedCall, requestPage, revalidate } from '#src/adapters/next/next-world.testkit.js';
import { eventually } from '../harness/eventually.js';
import { missingRedis, startRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

for (const [name, serve] of Object.entries({ 'cached functions': cachedCall, pages: requestPage })) {
  test(`an invalidation on a full Redis spares the other ${name}`, skipFor(missingRedis()), async (t) => {
    const redis = (await startRedis(['--maxmemory-policy', 'noeviction'])) ?? assert.fail();
    const open = (): NextCacheHandler => {
      const handler = openHandler({ url: `redis://127.0.0.1:${redis.port}`, deadline: '2s' });
      handler.cache.on('cacheError', () => {});
      return handler;
    };
    const [a, b] = [open(), open()];
    t.onTestFinished(async () => {
      await Promise.all([a.cache.close(), b.cache.close()]).finally(() => redis.stop());
    });
    const limitMemory = (size: string): unknown =>
      execFileSync('redis-cli', ['-p', String(redis.port), 'config', 'set', 'maxmemory', size]);
    /** Returns what each instance serves for the entry with one tag, if a render would return `content`. */
    const served = async (tag: string, content: string): Promise<string[]> => {
      const texts: string[] = [];
      for (const handler of [a, b]) {
        await nextTurn();
        texts.push((await serve(handler, tag, [tag], () => content)).text);
      }
      return texts;
    };

    for (const tag of ['red', 'green', 'blue']) await served(tag, 'first');
    limitMemory('1');
    await revalidate(a, 'red');
    assert.deepEqual(await served('red', 'second'), ['second', 'second']);
    assert.deepEqual(await served('blue', 'second'), ['first', 'first']);
    await revalidate(b, 'green', 3_600);
    assert.deepEqual(await served('green', 'second'), ['second', 'second']);

    limitMemory('256mb');
    const isStored = async (): Promise<boolean> => {
      await served('red', 'third');
      return (await served('red', 'fourth')).join() === 'third,third';
    };
    await eventually(isStored, 'entries are stored again');
    assert.ok(!(await served('green', 'third')).includes('first'));
    assert.deepEqual(await served('blue', 'third'), ['first', 'first']);
    await revalidate(a, 'blue');
    assert.deepEqual(await served('blue', 'third'), ['third', 'third']);
  });
}
