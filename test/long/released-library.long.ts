/** The library of the last release and this one share a cache: on a node of either version, and on Redis. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, before, describe, test } from 'node:test';
import { type Cache, createCache, type Serializer, structuredSerializer } from '#layers/client';
import { buildRelease, missingRelease, type Release } from '../harness/releases.js';
import { missingRedis, start, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';

const COMMIT = 'b02eca97';
const skip = missingRelease(COMMIT);

/** It does not write numbers as decimal digits. */
const wrapping: Serializer = {
  name: 'wrapping',
  reads: 'text',
  encode: (value) => JSON.stringify({ value }),
  decode(text) {
    const parsed = JSON.parse(text as string);
    assert.ok(typeof parsed === 'object');
    return parsed.value;
  },
};
const serializers = {
  JSON: {},
  structuredSerializer: { serializer: structuredSerializer },
  'a custom serializer': { serializer: wrapping },
};

let release: Release;
before(async () => {
  if (!skip) release = await buildRelease(COMMIT);
});
after(() => release?.remove());

const startReleasedNode = () =>
  start('nuthatch', (port) => [process.execPath, release.program, 'start', '--port', String(port)]);

for (const [server, startServer, missing] of [
  ['a node', startNuthatch, skip],
  ['a released node', startReleasedNode, skip],
  ['Redis', startRedis, skip || missingRedis()],
] as const) {
  describe(`on ${server}`, { skip: missing }, () => {
    let running: TestServer;
    before(async () => {
      running = (await startServer()) as TestServer;
    });
    after(() => running.stop());

    for (const [name, serializer] of Object.entries(serializers)) {
      test(`both libraries share values, tags and counters with ${name}`, async (t) => {
        const url = `redis://127.0.0.1:${running.port}`;
        const options = { url, prefix: `${name}:`, deadline: '10s', ...serializer } as const;
        const [released, current] = [release.createCache(options), createCache(options)];
        t.after(() => Promise.all([released.close(), current.close()]));
        await Promise.all([released.ready(), current.ready()]);
        await checkSharing(released, current, 'a');
        await checkSharing(current, released, 'b');
      });
    }
  });
}

test('a warning says that a released node cannot tag a counter', { skip }, async (t) => {
  const node = await startReleasedNode();
  const cache = createCache({ url: `redis://127.0.0.1:${node.port}`, deadline: '10s', tags: ['t'] });
  t.after(() => cache.close().then(() => node.stop()));
  const warned = once(process, 'warning');
  assert.equal(await cache.increment('count'), 1);
  assert.equal((await warned)[0].code, 'NUTHATCH_COUNTER_WITHOUT_TAGS');
});

async function checkSharing(first: Cache, second: Cache, tag: string): Promise<void> {
  await first.set('set', { n: 1 });
  await first.getOrLoad('loaded', () => 2, { tags: [tag] });
  await first.settled();
  assert.deepEqual(await second.getMany(['set', 'loaded']), [{ n: 1 }, 2]);
  await second.deleteByTag(tag);
  assert.deepEqual(await first.getMany(['set', 'loaded']), [{ n: 1 }, undefined]);

  const sums = [];
  for (const cache of [first, second, first, second]) sums.push(await cache.increment('count', 2));
  assert.deepEqual(sums, [2, 4, 6, 8]);
  await second.clear();
  assert.equal(await first.get('set'), undefined);
}
