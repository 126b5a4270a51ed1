/** A call that waits for a confirmation behaves like one that waits for its value. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Cache } from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { describeOn, keep, testRule } from './confirmed-hits.testkit.js';

const reads: Record<string, (cache: Cache) => Promise<unknown>> = {
  get: (cache) => cache.get('k'),
  getMany: async (cache) => (await cache.getMany(['k', 'k']))[1],
  getOrLoad: (cache) => cache.getOrLoad('k', () => 3),
  getOrLoadMany: async (cache) => (await cache.getOrLoadMany(['k'], () => ({ k: 3 })))[0],
  getOrTicket: async (cache) => (await cache.getOrTicket('k')).value,
};

const writes: Record<string, (cache: Cache) => Promise<unknown>> = {
  set: (cache) => cache.set('k', 2),
  delete: (cache) => cache.delete('k'),
  expire: (cache) => cache.expire('k'),
  increment: (cache) => cache.increment('k'),
  writeThrough: (cache) => cache.writeThrough('k', () => 2),
  setMany: (cache) => cache.setMany({ other: 2, k: 2 }),
  deleteMany: (cache) => cache.deleteMany(['other', 'k']),
  deleteByTag: (cache) => cache.deleteByTag(cache.prefix),
  clear: (cache) => cache.clear(),
};

describeOn(['nuthatch', 'redis-server'], (port, program) => {
  for (const [name, write] of Object.entries(writes)) {
    // On Redis, a read of a tagged value may need several commands, and then does not keep its place.
    if (name === 'deleteByTag' && program !== 'nuthatch') continue;

    // `clear` needs several round trips, so it cannot overtake a read even without the rule.
    testRule(
      name === 'clear' ? undefined : 'letsWritesOvertake',
      `a read does not see a later ${name}`,
      async (scene) => {
        for (const [method, read] of Object.entries(reads)) {
          const { cache, wire, other } = await scene.pair(port());
          await other.set('k', 1, { tags: name === 'deleteByTag' ? [cache.prefix] : [] });
          await keep(cache, 'k');
          wire.hold();
          const value = read(cache);
          // A read with a loader is sent only at the end of its tick.
          if (method.startsWith('getOrLoad')) await new Promise((resolve) => process.nextTick(resolve));
          const written = write(cache);
          await eventually(() => wire.held > 0, 'the server has replied');
          wire.release();
          await written;
          assert.equal(await value, 1, `${method} has seen the later ${name}`);
          assert.notEqual(await cache.get('k'), 1);
        }
      },
    );
  }

  testRule(
    'restartsDeadline',
    'after a late confirmation, a read has only the rest of the deadline',
    async (scene) => {
      const { cache, wire, other } = await scene.pair(port(), { deadline: '600ms' });
      await other.setMany({ a: 1, b: 1, c: 1 });
      await keep(cache, 'a', 'b', 'c');
      wire.hold();
      scene.errors.length = 0;
      const values = [
        cache.get('a'),
        cache.getOrLoad('b', () => 2),
        cache.getOrLoadMany(['c'], () => ({ c: 2 })),
      ];
      assert.deepEqual(await Promise.all(values), [undefined, 2, [2]]);
      const leftMs = scene.errors.map((message) => Number(/(\d+) ms that remained/.exec(message)?.[1]));
      assert.ok(leftMs.length === 3 && leftMs.every((ms) => ms < 10), `${scene.errors}`);
    },
  );

  for (const method of ['settled', 'close'] as const) {
    testRule(
      'countsNoWaitingReads',
      `${method}() waits for the reads that await a confirmation`,
      async (scene) => {
        const { cache, other } = await scene.pair(port());
        await other.set('k', 1);
        await keep(cache, 'k');
        const values: unknown[] = [];
        for (const read of [cache.get('k'), cache.getOrLoad('k', () => 2)])
          void read.then((value) => values.push(value));
        await cache[method]();
        assert.deepEqual([values, scene.errors], [[1, 1], []]);
      },
    );
  }

  testRule('readsOptionsLate', 'the caller may reuse its options while the call waits', async (scene) => {
    const { cache, wire, other } = await scene.pair(port());
    await other.set('k', 1);
    await keep(cache, 'k');
    wire.hold();
    await other.delete('k');
    const options = { ttl: 3_600_000, tags: [`${scene.prefix}own`] };
    const read = cache.getOrLoad('k', () => 2, options);
    options.ttl = 0;
    options.tags[0] = 'of the next call';
    wire.release();
    assert.equal(await read, 2);
    await cache.settled();
    assert.equal(await other.get('k'), 2);
    await other.deleteByTag(`${scene.prefix}own`);
    assert.equal(await other.get('k'), undefined);
  });

  testRule(
    'losesAsyncContext',
    'after a confirmation without a value, the loader runs in the context of its call',
    async (scene) => {
      const { cache, wire, other } = await scene.pair(port());
      await other.setMany({ a: 1, b: 1 });
      await keep(cache, 'a', 'b');
      wire.hold();
      await other.deleteMany(['a', 'b']);
      const requests = new AsyncLocalStorage<string>();
      scene.defer(() => requests.disable());
      const values = ['a', 'b'].map((key) =>
        requests.run(`request for ${key}`, () => cache.getOrLoad(key, () => requests.getStore())),
      );
      wire.release();
      assert.deepEqual(await Promise.all(values), ['request for a', 'request for b']);
    },
  );

  // On Redis, a miss takes two round trips, so the missing key holds the loader back even without the rule.
  testRule(
    program === 'nuthatch' ? 'loadsBeforeConfirmation' : undefined,
    'getOrLoadMany calls its loader once, even for kept keys that were deleted',
    async (scene) => {
      const { cache, wire, other } = await scene.pair(port());
      await other.setMany({ kept: 1, deleted: 1 });
      await keep(cache, 'kept', 'deleted');
      wire.hold();
      await other.delete('deleted');
      const calls: string[][] = [];
      const values = cache.getOrLoadMany(['kept', 'deleted', 'missing'], (keys) => {
        calls.push(keys.toSorted());
        return { deleted: 2, missing: 3 };
      });
      wire.release();
      assert.deepEqual(await values, [1, 2, 3]);
      assert.deepEqual(calls, [['deleted', 'missing']]);
    },
  );
});
