/** In Jest's jsdom environment, the global Uint8Array belongs to another realm, so a Buffer is not an instance of it. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { checkout } from '../docs/page.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { runNode } from './framework-specs.js';

const program = `
  globalThis.Uint8Array = (await import('node:vm')).runInNewContext('Uint8Array');
  const { createCache } = await import('nuthatch');
  const serializer = { name: 'utf8', reads: 'bytes', encode: (text) => Buffer.from(text), decode: (data) => Buffer.from(data).toString() };
  const cache = createCache({ url: process.env.SERVER, prefix: 'realm:', serializer, deadline: '10s' });
  await cache.set('key', 'value');
  console.log(JSON.stringify([await cache.get('key'), await cache.clear(), await cache.has('key')]));
  await cache.close();`;

for (const [name, start] of Object.entries({ Nuthatch: startNuthatch, Redis: startRedis })) {
  test(
    `a cache on ${name} stores and clears binary values`,
    skipFor(name === 'Redis' && missingRedis()),
    async (t) => {
      const server = (await start()) as TestServer;
      t.onTestFinished(() => server.stop());
      const output = await runNode(checkout, ['--input-type=module', '-e', program], {
        SERVER: `127.0.0.1:${server.port}`,
      });
      assert.deepEqual(JSON.parse(output), ['value', 1, false]);
    },
  );
}

test('a cluster runs in a process whose typed arrays are of another realm', async () => {
  const program = `
    for (const name of ['Uint8Array', 'ArrayBuffer']) globalThis[name] = require('node:vm').runInNewContext(name);
    require('nuthatch/testing').startTestCluster().then(async (cluster) => {
      const cache = require('nuthatch').createCache({ nodes: cluster.urls, deadline: '10s' });
      await cache.set('key', 'value');
      console.log(await cache.get('key'));
      await cache.close();
      await cluster.stop();
    });`;
  assert.equal((await runNode(checkout, ['-e', program])).trim(), 'value');
});

for (const change of ['delete globalThis.setImmediate', 'globalThis.setInterval = () => 1']) {
  test(`a node refuses to start with the timers of a browser: ${change}`, async () => {
    const program = `${change};
      require('nuthatch/server').startNode({ port: 0 }).then(() => process.exit(), (error) => console.log(error.message));`;
    assert.match(
      await runNode(checkout, ['-e', program]),
      /needs the timers of Node\.js.*@jest-environment node/,
    );
  });
}
