/** `near: 'hot'` over a real node: the reads of a hot key that reach it. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';

const CACHES = 8;
const ROUNDS = 1_000;
/** 80 % of the reads, beside one of another key. */
const HOT_READS = 4;

let server: TestServer;
let plain: Connection;
let caches: Cache[];

beforeAll(async () => {
  server = (await startNuthatch()) as TestServer;
  plain = new Connection({ port: server.port, deadlineMs: 10_000 });
  caches = Array.from({ length: CACHES }, () =>
    createCache({ url: `redis://127.0.0.1:${server.port}`, near: 'hot', deadline: '10s' }),
  );
  await Promise.all([plain.ready(), ...caches.map((cache) => cache.ready())]);
});

afterAll(async () => {
  await Promise.all(caches.map((cache) => cache.close()));
  plain.close();
  await server.stop();
});

async function numberOf(section: string, name: RegExp): Promise<number> {
  const info = JSON.stringify(await plain.call(['INFO', section], { decode: utf8Text }));
  return Number(name.exec(info)?.[1]);
}

const readsOfNode = (): Promise<number> => numberOf('commandstats', /cmdstat_lease\.get:calls=(\d+)/);
const trackedKeys = (): Promise<number> => numberOf('stats', /tracking_total_keys:(\d+)/);

/** Each cache reads the hot key four times, and then another one, again and again. */
async function readAll(rounds: number): Promise<void> {
  await Promise.all(
    caches.map(async (cache, number) => {
      for (let round = 0; round < rounds; round++) {
        for (let i = 0; i < HOT_READS; i++) await cache.getOrLoad('hot', () => ({ price: 12 }));
        await cache.get(`other:${number}:${round}`);
      }
    }),
  );
}

test('of the reads of a hot key, less than one in 100 reaches the node, which remembers no readers of others', async () => {
  const mostReads = (CACHES * ROUNDS * HOT_READS) / 100;
  // While a process gets no time, its near values are hidden.
  for (let tries = 20, reads = mostReads, tracked = 0; reads >= mostReads || tracked !== 1; tries--) {
    assert.ok(tries > 0, `${reads} reads reached the node, which tracks ${tracked} keys`);
    const before = await readsOfNode();
    await readAll(ROUNDS);
    reads = (await readsOfNode()) - before - CACHES * ROUNDS;
    tracked = await trackedKeys();
  }
  for (const cache of caches) assert.equal(cache.stats().hot[0].key, 'hot');
});

test('after a change of a hot key, all caches read the new value, and keep that near', async () => {
  for (let price = 1; price <= 3; price++) {
    await caches[price].set('hot', { price });
    for (const cache of caches) {
      const { nearHits } = cache.stats();
      while (cache.stats().nearHits === nearHits) assert.deepEqual(await cache.get('hot'), { price });
    }
  }
});

test('the node learns how often a key is read near, and lists it first', async () => {
  let top = '';
  for (let round = 0; round < 10_000 && !/"near-hits",[1-9]/.test(top); round++) {
    await readAll(20);
    top = JSON.stringify(await plain.call(['HOTKEYS', 'TOP'], { decode: utf8Text }));
  }
  const [first] = /"key".*?"near-hits",\d+/.exec(top) ?? [];
  assert.match(String(first), /"hot".*"near-hits",[1-9]/);
});
