import assert from 'node:assert/strict';
import type { Cases } from './conformance.js';
import { DEADLINE_MS, type EngineClient, failsWith } from './world.js';

const TTL_MS = 60_000;

async function add(client: EngineClient, key: string, by: number, ttlMs = TTL_MS): Promise<number> {
  return (await client.engine.increment(key, by, ttlMs, DEADLINE_MS)) ?? assert.fail('nothing was counted');
}

export const counters: Cases = {
  'a counter starts at 0, and no concurrent increment is lost': async (stage) => {
    const clients = await stage.clients(3);
    const key = stage.key();
    const sums = await Promise.all(clients.flatMap((client) => [1, 2, 3].map((by) => add(client, key, by))));
    assert.equal(new Set(sums).size, 9);
    assert.equal(Math.max(...sums), 18);
    assert.equal(await add(clients[0], key, -20), -2);
    assert.equal(await clients[0].hit(key), -2);
    assert.equal(await add(clients[0], key, 2 ** 52), 2 ** 52 - 2);
  },

  'with mustExist, only an existing counter is incremented': async (stage) => {
    const client = await stage.client();
    const key = stage.key();
    const addIfThere = () => client.engine.increment(key, 2, TTL_MS, DEADLINE_MS, { mustExist: true });
    assert.equal(await addIfThere(), undefined);
    assert.equal(await add(client, key, 1), 1);
    assert.equal(await addIfThere(), 3);
  },

  'an increment removes the load duration, so that no early refresh discards it': async (stage) => {
    const client = await stage.client();
    const key = stage.key();
    await client.fill(key, await client.lease(key), 100, { loadMs: 7 });
    assert.equal(await add(client, key, 1), 101);
    assert.equal((await client.read(key, 'look')).loadMs, 0);
  },

  'later increments do not extend the TTL of a counter': async (stage) => {
    const client = await stage.client();
    const key = stage.key();
    await add(client, key, 1, TTL_MS / 2);
    await add(client, key, 1, TTL_MS);
    const { status, ms } = await client.read(key, 'look');
    assert.ok(status === 'hit' && ms <= TTL_MS / 2, `${status} for ${ms} ms`);
  },

  'a stored number can be incremented, and any other value is refused': async (stage) => {
    const client = await stage.client();
    const key = stage.key();
    await client.put(key, 99);
    assert.equal(await add(client, key, 1), 100);
    const { ms } = await client.read(key, 'look');
    assert.ok(ms <= TTL_MS, 'the TTL is kept');
    for (const value of [{ a: 1 }, 'text', 1.5, '']) {
      await client.put(key, value);
      await assert.rejects(add(client, key, 1), failsWith(['REPLY'], false));
      assert.deepEqual(await client.hit(key), value);
    }
  },

  'a stale counter restarts from 0 with a new TTL': async (stage) => {
    const client = await stage.client();
    const key = stage.key();
    await add(client, key, 5);
    await client.engine.markStale(key, DEADLINE_MS);
    assert.equal(await add(client, key, 1, 2 * TTL_MS), 1);
    const { status, ms } = await client.read(key, 'look');
    assert.ok(status === 'hit' && ms > TTL_MS, `${status} for ${ms} ms`);
  },

  'a sum that is not a safe integer is refused': async (stage) => {
    const client = await stage.client();
    const key = stage.key();
    await add(client, key, 2 ** 52);
    await assert.rejects(add(client, key, 2 ** 52), failsWith(['REPLY'], false));
    assert.equal(await client.hit(key), 2 ** 52);
  },

  'a load that began before a counter changed is not stored': async (stage) => {
    const [client, other] = await stage.clients(2);
    const key = stage.key();
    const token = await client.lease(key);
    await add(other, key, 5);
    assert.equal(await client.fill(key, token, 0), false);
    assert.equal(await client.hit(key), 5);
  },
};
