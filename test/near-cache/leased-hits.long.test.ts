/** The rules for the hits that the default near cache serves under a read lease. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { collectGarbage } from '#src/server/collect-garbage.js';
import { becomesTrue, eventually } from '../harness/eventually.js';
import { describeOn, keep, outcomeOfGet, testRule } from './confirmed-hits.testkit.js';

/** Reads a key until a hit is counted before its call returns, which shows that it has not waited for the node. */
async function lease(cache: Cache, key: string): Promise<void> {
  const isLeased = async (): Promise<boolean> => {
    await cache.get(key);
    const { nearHits } = cache.stats();
    const read = cache.get(key);
    const hasHit = cache.stats().nearHits > nearHits;
    await read;
    return hasHit;
  };
  await eventually(isLeased, `${key} is served under a read lease`);
}

describeOn(['nuthatch'], (port) => {
  const changes = {
    set: (other: Cache) => other.set('k', 2),
    delete: (other: Cache) => other.delete('k'),
    deleteByTag: (other: Cache) => other.deleteByTag('tag'),
  };
  for (const [name, change] of Object.entries(changes)) {
    testRule(
      'overstaysLease',
      `${name} waits for the lease of a process that receives nothing`,
      async (scene) => {
        scene.allowLeases();
        const { cache, wire, other } = await scene.pair(port());
        await other.set('k', 1, { tags: ['tag'] });
        await lease(cache, 'k');
        wire.hold();
        await change(other);
        const read = cache.getOrLoad('k', () => 2);
        wire.release();
        assert.equal(await read, 2);
      },
    );

    testRule(
      'keepsUntrackedFills',
      `a loaded value is kept at once, until ${name} in another process`,
      async (scene) => {
        scene.allowLeases();
        const { cache, other } = await scene.pair(port());
        await cache.getOrLoad('k', () => 1, { tags: ['tag'] });
        await cache.settled();
        assert.equal(await outcomeOfGet(cache, 'k'), 'near');
        await change(other);
        assert.equal(await cache.getOrLoad('k', () => 2), 2);
      },
    );
  }

  test('a kept value does not keep the request that has loaded it in memory', async (t) => {
    const cache = createCache({
      url: `redis://127.0.0.1:${port()}`,
      prefix: 'requests:',
      near: { maxBytes: '1mb' },
      deadline: '10s',
    });
    t.onTestFinished(() => cache.close());
    await cache.ready();
    const requests = new AsyncLocalStorage<object>();
    const references: WeakRef<object>[] = [];
    const serve = (id: number) => {
      references.push(new WeakRef(requests.getStore() as object));
      return cache.getOrLoad(`name:${id}`, () => 'Ada');
    };
    for (let id = 0; id < 100; id++) await requests.run({}, serve, id);
    await cache.settled();
    await collectGarbage();
    assert.ok((cache.stats().near?.entries ?? 0) > 90);
    assert.ok(references.filter((reference) => reference.deref() !== undefined).length < 10);
  });

  const reloads = {
    set: (other: Cache) => other.set('k', 2, { tags: ['tag'] }),
    'a delete and a load': async (other: Cache) => {
      await other.delete('k');
      await other.getOrLoad('k', () => 2, { tags: ['tag'] });
    },
  };
  for (const [name, reload] of Object.entries(reloads)) {
    testRule(
      'forgetsTags',
      `after ${name}, a busy process has the new value without reading it`,
      async (scene) => {
        scene.allowLeases();
        const { cache, other } = await scene.pair(port());
        // On a busy machine, the read lease may end before the change.
        const isPushed = async (): Promise<boolean> => {
          await other.set('k', 1);
          await lease(cache, 'k');
          await lease(cache, 'k');
          await reload(other);
          return becomesTrue(() => cache.stats().near?.entries === 1, { timeoutMs: 1_000 });
        };
        await eventually(isPushed, 'the node has pushed the value');
        const { hits } = cache.stats();
        assert.deepEqual([await cache.get('k'), cache.stats().hits], [2, hits]);
        await other.deleteByTag('tag');
        assert.equal(await cache.get('k'), undefined);
      },
    );
  }

  testRule(
    'sharesHitsWithoutLease',
    'without a lease, a caller that joins a read late does not get its value',
    async (scene) => {
      const { cache, wire, other } = await scene.pair(port());
      await other.setMany({ k: 1, first: 1 });
      await keep(cache, 'first');
      let isAnswered = false;
      wire.hold();
      wire.onFrame = (frame) => (isAnswered ||= frame.includes('hit'));
      const early = cache.getOrLoad('k', () => 0);
      await eventually(() => isAnswered, 'the node has answered the read');
      await other.set('k', 2);
      const late = cache.getOrLoad('k', () => 0);
      wire.release();
      assert.deepEqual([await early, await late], [1, 2]);
    },
  );
});
