import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { type TestContext, test } from 'vitest';
import { Feed, MAX_VIEWERS } from './feed.js';
import { Visitors } from './visitors.js';
import { serve } from './web-server.js';

const host = '127.0.0.1';
const requestFor = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`;

async function start(t: TestContext, password?: () => string) {
  const [feed, visitors] = [new Feed(), new Visitors({ host, names: [], password })];
  const server = await serve({
    host,
    port: 0,
    visitors,
    feed,
    actions: {},
    describeKey: async () => '',
    notify: () => {},
  });
  t.onTestFinished(() => server.close());
  /** Sends requests on one connection, and resolves with all that has arrived when the connection is closed. */
  const exchange = (requests: string, isEnded: boolean) =>
    new Promise<string>((resolve) => {
      let text = '';
      const socket = connect(server.port, host).on('error', () => {});
      socket.on('data', (data) => (text += data)).on('close', () => resolve(text));
      socket[isEnded ? 'end' : 'write'](requests);
    });
  return { port: server.port, exchange };
}

test('a closed connection keeps no place for a viewer, however many requests it has sent', async (t) => {
  const { port, exchange } = await start(t);
  await exchange(requestFor('/events').repeat(MAX_VIEWERS), true);
  // One place may still be on its way to being released.
  for (let i = 1; i < MAX_VIEWERS; i++) {
    const socket = connect(port, host).on('error', () => {});
    socket.write(requestFor('/events'));
    assert.match(String(await once(socket, 'data')), /^HTTP\/1.1 200/);
  }
});

test('pipelined requests are not answered', async (t) => {
  const { exchange } = await start(t);
  for (const path of ['/icon.svg', '/healthz']) {
    const responses = (await exchange(requestFor(path).repeat(100), false)).match(/HTTP\/1.1 /g) ?? [];
    assert.ok(responses.length <= 1, `${path} was answered ${responses.length} times`);
  }
});

test('a visitor without a login cannot keep a connection', async (t) => {
  const { exchange } = await start(t, () => 'secret');
  for (const path of ['/', '/healthz'])
    assert.match(await exchange(requestFor(path), false), /^connection: close/im);
});

test('a page with an outdated password is refused without a login prompt', async (t) => {
  const { port } = await start(t, () => 'secret');
  const promptOf = async (path: string) => {
    const headers = { authorization: `Basic ${btoa('me:old')}` };
    const response = await fetch(`http://${host}:${port}${path}`, { headers });
    return [response.status, response.headers.has('www-authenticate')];
  };
  assert.deepEqual(await promptOf('/events'), [401, false]);
  assert.deepEqual(await promptOf('/'), [401, true]);
});
