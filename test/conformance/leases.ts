/** Tests which reader loads a key, which readers wait, and the ways in which a load can finish. */
import assert from 'node:assert/strict';
import { eventually } from '../harness/eventually.js';
import type { Cases } from './conformance.js';
import type { EngineClient } from './world.js';

const SHORT_MS = 500;

export const leases: Cases = {
  async 'one reader of a missing key loads it, and the others wait until the fill wakes them'(stage) {
    const clients = await stage.clients(3);
    const key = stage.key();
    const asked = clients.flatMap((client) =>
      Array.from({ length: 20 }, async () => ({ client, answer: await client.read(key) })),
    );
    const answers = await Promise.all(asked);
    const loaders = answers.filter(({ answer }) => answer.status === 'load');
    assert.equal(loaders.length, 1);
    const [{ client: loader, answer: load }] = loaders;
    assert.ok(load.token !== undefined && load.leaseMs > 0);
    for (const { answer } of answers) {
      if (answer === load) continue;
      assert.equal(answer.status, 'wait');
      assert.ok(answer.leaseMs > 0 && answer.leaseMs <= 30_000, `${answer.leaseMs} ms`);
      assert.deepEqual([answer.isThere, answer.value, answer.token], [false, undefined, undefined]);
    }
    assert.equal(await loader.fill(key, load.token, { name: 'Ada' }), true);
    for (const client of clients) if (client !== loader) await client.hears('woken', key);
    for (const client of clients) {
      const answer = await client.read(key);
      assert.deepEqual([answer.status, answer.value, answer.loadMs], ['hit', { name: 'Ada' }, 7]);
      assert.equal(answer.isThere, true);
      assert.equal(answer.valueBytes, 14);
      assert.ok(
        answer.ms > 0 && answer.ms <= 30_000,
        'ms is the time until the value is stale, not until it expires',
      );
    }
    assert.equal(await loader.fill(key, load.token, 'again'), false, 'a token can be used only once');
    assert.deepEqual(await loader.hit(key), { name: 'Ada' });
  },

  async 'a shared load lease is granted to other readers after a wait, and the first fill is accepted'(
    stage,
  ) {
    const [a, b, c] = await stage.clients(3);
    const key = stage.key();
    const shared = { leaseMs: 30_000, shareMs: SHORT_MS };
    const first = await a.read(key, shared);
    const waiting = await b.read(key);
    assert.deepEqual([first.status, waiting.status], ['load', 'wait']);
    assert.ok(waiting.leaseMs <= SHORT_MS, `${waiting.leaseMs} ms`);
    await stage.world.pass(SHORT_MS + 50);
    const second = await b.read(key, shared);
    assert.ok(first.token !== undefined && second.token !== undefined);
    const loader = await c.lease(key);
    assert.equal(
      (await b.read(key, shared)).status,
      'wait',
      'readers wait for a loader that shares the lease',
    );
    assert.equal(await c.renew(key, loader), true);
    assert.equal(await a.fill(key, first.token, 'first'), true);
    assert.deepEqual([await b.fill(key, second.token, 2), await c.fill(key, loader, 3)], [false, false]);
    assert.equal(await c.hit(key), 'first');
  },

  async 'a shared load lease survives a release by one of its holders'(stage) {
    const [a, b] = await stage.clients(2);
    const key = stage.key();
    const tokenOf = async (client: EngineClient, shareMs: number): Promise<string> =>
      (await client.read(key, { leaseMs: 30_000, shareMs })).token ?? assert.fail('no token');
    const first = await tokenOf(a, 0);
    assert.equal(await b.fail(key, await b.lease(key)), true);
    assert.equal(await b.fail(key, await tokenOf(b, 0)), true);
    assert.equal(await a.fill(key, first, 'first'), true);
  },

  async 'readers keep waiting for a loader when an earlier holder of its shared load lease gives up'(stage) {
    const [a, b, c] = await stage.clients(3);
    const key = stage.key();
    const shared = { leaseMs: 30_000, shareMs: 0 };
    const tokens = [(await a.read(key, shared)).token, (await a.read(key, shared)).token];
    const loader = await b.lease(key);
    for (const token of tokens) assert.equal(await a.fail(key, String(token)), true);
    assert.equal((await c.read(key)).status, 'wait');
    assert.equal(await b.fail(key, loader), true);
    assert.equal((await c.read(key)).status, 'load', 'the wait ends when the loader gives up');
  },

  async 'once the holder of a shared load lease has given up, readers wait for the next one'(stage) {
    const [a, b] = await stage.clients(2);
    const key = stage.key();
    const shared = { leaseMs: 30_000, shareMs: 0 };
    const tokens = [(await a.read(key, shared)).token, (await a.read(key, shared)).token];
    for (const token of tokens) await a.fail(key, String(token));
    assert.equal((await a.read(key, { ...shared, shareMs: 30_000 })).status, 'load');
    assert.equal((await b.read(key)).status, 'wait');
  },

  async 'a shared load lease outlives the shorter lease and the connection of another holder'(stage) {
    const [a, b, c] = await stage.clients(3);
    const key = stage.key();
    const { token } = await a.read(key, { leaseMs: 30_000, shareMs: 0 });
    await b.read(key, { leaseMs: 30_000, shareMs: 0 });
    await c.read(key, { leaseMs: 1, shareMs: 0 });
    for (const client of [b, c]) client.engine.close();
    await stage.world.pass(50);
    assert.equal(await a.fill(key, String(token), 1), true);
  },

  async 'a delete voids a shared load lease for all its holders, and not for later ones'(stage) {
    const [a, b] = await stage.clients(2);
    const key = stage.key();
    const tokenOf = async (client: EngineClient): Promise<string> =>
      (await client.read(key, { leaseMs: 30_000, shareMs: 0 })).token ?? assert.fail('no token');
    const before = [await tokenOf(a), await tokenOf(b)];
    await a.remove(key);
    const after = [await tokenOf(a), await tokenOf(b)];
    assert.deepEqual([await a.fill(key, before[0], 1), await b.fill(key, before[1], 2)], [false, false]);
    assert.equal(await b.fill(key, after[1], 'new'), true);
    assert.equal(await a.hit(key), 'new');
  },

  async 'one reader refreshes a stale value, and the others get it meanwhile'(stage) {
    const [a, b] = await stage.clients(2);
    const key = stage.key();
    await a.put(key, 'old', { freshMs: SHORT_MS, ttlMs: 60_000 });
    assert.equal(await b.hit(key), 'old');
    await stage.world.pass(SHORT_MS + 200);
    const refresh = await a.read(key);
    assert.deepEqual([refresh.status, refresh.value, refresh.loadMs], ['refresh', 'old', 7]);
    assert.ok(refresh.token !== undefined && refresh.isThere);
    assert.ok(refresh.ms >= 100, `it has been stale for ${refresh.ms} ms`);
    const stale = await b.read(key);
    assert.deepEqual([stale.status, stale.value, stale.token], ['stale', 'old', undefined]);
    assert.ok(stale.leaseMs > 0 && stale.ms >= 100);
    assert.equal(await a.fill(key, refresh.token, 'new'), true);
    await b.hears('woken', key);
    assert.equal(await b.hit(key), 'new');
  },

  async 'an entry expires after its TTL'(stage) {
    const a = await stage.client();
    const key = stage.key();
    await a.put(key, 'short', { ttlMs: SHORT_MS, freshMs: SHORT_MS });
    assert.equal(await a.hit(key), 'short');
    await stage.world.pass(SHORT_MS + 100);
    const answer = await a.read(key);
    assert.deepEqual([answer.status, answer.isThere], ['load', false]);
  },

  async 'an entry without a TTL does not expire'(stage) {
    const a = await stage.client();
    const key = stage.key();
    const never = Number.POSITIVE_INFINITY;
    await a.put(key, 'lasting', { ttlMs: never, freshMs: never });
    assert.equal((await a.read(key)).ms, never);
    await a.put(key, 'lasting', { ttlMs: never, freshMs: 5_000 });
    const { ms } = await a.read(key);
    assert.ok(ms > 0 && ms <= 5_000);
  },

  async "in mode 'early' one reader refreshes a fresh value"(stage) {
    const [a, b] = await stage.clients(2);
    const key = stage.key();
    await a.put(key, 'old');
    const early = await a.read(key, 'early');
    assert.deepEqual([early.status, early.value, early.ms], ['refresh', 'old', 0]);
    assert.ok(early.token !== undefined);
    const second = await b.read(key, 'early');
    assert.deepEqual(
      [second.status, second.value],
      ['hit', 'old'],
      'another client is already refreshing it',
    );
    assert.equal(await b.hit(key), 'old');
    assert.equal(await a.fill(key, early.token, 'new'), true);
    assert.equal(await b.hit(key), 'new');
    const missing = await a.read(stage.key('missing'), 'early');
    assert.equal(missing.status, 'load');
  },

  async "in mode 'look' a reader gets no load lease and does not wait"(stage) {
    const [a, b] = await stage.clients(2);
    const key = stage.key();
    assert.equal((await a.read(key, 'look')).status, 'miss');
    const token = await b.lease(key);
    assert.equal((await a.read(key, 'look')).status, 'miss');
    await b.fill(key, token, 1);
    const hit = await a.read(key, 'look');
    assert.deepEqual([hit.status, hit.value], ['hit', 1]);
    assert.equal(await a.markStale(key), true);
    const stale = await a.read(key, 'look');
    assert.deepEqual([stale.status, stale.value, stale.token, stale.leaseMs], ['stale', 1, undefined, 0]);
    assert.equal((await b.read(key)).status, 'refresh', 'the load lease is still available');
    assert.equal(a.count('woken', key), 0);
  },

  async 'the error of a load is shared for `errorMs`, with the stale value if there is one'(stage) {
    const [a, b] = await stage.clients(2);
    const key = stage.key();
    const token = await a.lease(key);
    assert.equal((await b.read(key)).status, 'wait');
    await a.fail(key, token, 'no dätabase', 60_000);
    await b.hears('woken', key);
    for (const client of [a, b]) {
      const answer = await client.read(key);
      assert.deepEqual([answer.status, answer.error, answer.isThere], ['failed', 'no dätabase', false]);
    }
    assert.equal(await a.fill(key, token, 'late'), false, 'the token is no longer valid');
    await b.put(key, 'old');
    assert.equal(await b.hit(key), 'old', 'a write clears the shared error');
    await b.markStale(key);
    const refresh = await a.lease(key);
    await a.fail(key, refresh, 'again', SHORT_MS);
    const stale = await b.read(key);
    assert.deepEqual([stale.status, stale.error, stale.value], ['failed', 'again', 'old']);
    assert.deepEqual([stale.isThere, stale.loadMs], [true, 7]);
    await stage.world.pass(SHORT_MS + 100);
    assert.equal((await b.read(key)).status, 'refresh', 'the shared error has expired');
  },

  async 'a load lease that is released without an error can be granted again'(stage) {
    const [a, b] = await stage.clients(2);
    const key = stage.key();
    const token = await a.lease(key);
    assert.equal((await b.read(key)).status, 'wait');
    await a.fail(key, token);
    await b.hears('woken', key);
    const next = await b.lease(key);
    await a.fail(key, token, 'a void token fails nothing', 60_000);
    assert.equal((await a.read(key)).status, 'wait');
    assert.equal(await b.fill(key, next, 1), true);
  },

  async 'a load lease lasts as long as it is renewed'(stage) {
    const [a, b] = await stage.clients(2, { leaseMs: SHORT_MS });
    const key = stage.key();
    const token = await a.lease(key);
    const wait = await b.read(key);
    assert.ok(wait.status === 'wait' && wait.leaseMs <= SHORT_MS);
    for (let i = 0; i < 3; i++) {
      await stage.world.pass(SHORT_MS * 0.5);
      assert.equal(await a.renew(key, token), true);
    }
    assert.equal((await b.read(key)).status, 'wait');
    await stage.world.pass(SHORT_MS + 100);
    assert.equal(await a.renew(key, token), false);
    assert.equal(await a.fill(key, token, 'late'), false);
    const next = await b.read(key);
    assert.equal(next.status, 'load', 'the next reader gets the load lease');
    assert.equal(await b.fill(key, String(next.token), 'in time'), true);
    assert.equal(await a.renew(key, String(next.token)), false, 'nobody loads now');
    assert.equal(await a.hit(key), 'in time');
  },

  async 'the load leases of a closed client can be granted again'(stage) {
    const [a, b] = await stage.clients(2, { leaseMs: stage.traits.freesOnClose ? 60_000 : SHORT_MS });
    const key = stage.key();
    await a.lease(key);
    assert.equal((await b.read(key)).status, 'wait');
    a.engine.close();
    if (stage.traits.freesOnClose) await b.hears('woken', key);
    else await stage.world.pass(SHORT_MS + 100);
    await b.lease(key);
  },

  async 'every waiting reader is woken, even with many concurrent loads, failures and deletes'(stage) {
    const clients = await stage.clients(4);
    const key = stage.key();
    let loads = 0;
    const until = async (client: EngineClient): Promise<unknown> => {
      for (;;) {
        const woken = client.count('woken', key);
        const answer = await client.read(key);
        if (answer.status === 'hit') return answer.value;
        if (answer.status === 'load') {
          loads++;
          const token = String(answer.token);
          if (loads % 4 === 1) await client.fail(key, token);
          else if (loads % 4 === 2) await client.remove(key);
          else await client.fill(key, token, loads);
        } else {
          assert.equal(answer.status, 'wait');
          await eventually(() => client.count('woken', key) > woken, 'the waiter was woken');
        }
      }
    };
    for (let round = 0; round < 20; round++) {
      const values = await Promise.all(clients.flatMap((client) => [until(client), until(client)]));
      assert.equal(new Set(values).size, 1, 'all readers have the same value');
      await (clients[round % 4] as EngineClient).remove(key);
    }
  },
};
