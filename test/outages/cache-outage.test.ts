/** Invalidations while a real node hangs or refuses connections. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Cache, createCache, InvalidationPending } from '#layers/client';
import { freePort } from '../harness/ports.js';
import { startNuthatch } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { missingSignals } from '../harness/windows.js';

const KEYS = ['a', 'b', 'c', 'd'] as const;

/** The call that invalidates each key. */
const changes: Readonly<Record<(typeof KEYS)[number], (cache: Cache) => Promise<unknown>>> = {
  a: (cache) => cache.delete('a'),
  b: (cache) => cache.expire('b'),
  c: (cache) => cache.set('c', 'new'),
  d: (cache) => cache.writeThrough('d', () => 'new'),
};

for (const problem of ['hangs', 'refuses connections'] as const) {
  const skip = problem === 'hangs' && missingSignals;
  test(
    `while the node ${problem}, invalidations fail early, and they are done when it is back`,
    skipFor(skip),
    async (t) => {
      const port = await freePort();
      let server = await startNuthatch([], [], port);
      const cacheOf = async (invalidationDeadline: '2s' | '6s'): Promise<Cache> => {
        const cache = createCache({
          url: `redis://127.0.0.1:${port}`,
          prefix: 'outage:',
          invalidationDeadline,
        });
        t.onTestFinished(() => cache.close());
        await cache.ready();
        return cache;
      };
      t.onTestFinished(() => server.stop());
      const [writer, unaware, reader] = [await cacheOf('2s'), await cacheOf('6s'), await cacheOf('6s')];
      for (const key of KEYS) await writer.set(key, 'old', { ttl: '1h' });

      if (problem === 'hangs') server.signal('SIGSTOP');
      else await server.stop();
      await assert.rejects(writer.delete('first'), InvalidationPending);
      // This cache does not know of the outage and waits for its whole deadline. All following calls must end before it.
      let hasEnded = false;
      const end = (): void => {
        hasEnded = true;
      };
      const waiting = unaware.delete('first').then(end, end);
      for (const key of KEYS) await assert.rejects(changes[key](writer), InvalidationPending);
      assert.equal(await writer.delete('more', { allowPending: true }), true);
      assert.equal(hasEnded, false);
      assert.equal(writer.stats().pendingInvalidations, 2 + KEYS.length);

      const done = new Promise<void>((resolve) => writer.on('invalidationsDone', () => resolve()));
      if (problem === 'hangs') server.signal('SIGCONT');
      else server = await startNuthatch([], [], port);
      await done;
      for (const key of KEYS) assert.notEqual(await reader.getOrLoad(key, () => 'new'), 'old');
      await waiting;
    },
  );
}
