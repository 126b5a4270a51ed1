import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, it } from 'vitest';
import { freePort, isPortFree } from '#test/harness/ports.js';
import { startNode } from '../node.js';
import { TestClient, withNode } from '../test-client.testkit.js';
import { MAX_CONNECTIONS } from './http-port.js';
import { pageOf } from './pages.testkit.js';

const maxMemoryBytes = 4 * 2 ** 20;

/** Sends these bytes on a new connection, and resolves with all that the node sends until it closes the connection. */
async function exchange(port: number | undefined, request: string): Promise<string> {
  const client = await TestClient.connect(port ?? assert.fail());
  let reply = '';
  client.socket.on('data', (chunk) => (reply += chunk));
  client.write(request);
  await new Promise((resolve) => client.socket.on('close', resolve));
  return reply;
}

describe('the HTTP port', () => {
  it('is off by default', () =>
    withNode({}, async ({ running }) => assert.equal(running.httpPort, undefined)));

  it('answers health checks without the password, however the path is typed', () =>
    withNode({ httpPort: 0, password: 'secret' }, async (node) => {
      assert.equal(await pageOf(node, '/healthz'), '200 ok\n');
      for (const path of ['/readyz', '/readyz/', '/readyz?verbose', '/readyz/node'])
        assert.equal(await pageOf(node, path), '200 ready: standalone node\n');
      assert.match(await pageOf(node, '/<script>'), /^404 This Nuthatch node serves \/metrics, [^<]*$/);
    }));

  it('answers HEAD and requests without a Host header, and refuses all else without harm', () =>
    withNode({ httpPort: 0 }, async (node) => {
      const { httpPort } = node.running;
      const head = await exchange(httpPort, 'HEAD /metrics HTTP/1.1\r\nConnection: close\r\n\r\n');
      assert.match(head, /^HTTP\/1.1 200 .*text\/plain; version=0\.0\.4.*\r\n\r\n$/s);
      const post = await exchange(httpPort, 'POST /metrics HTTP/1.1\r\nContent-Length: 9999999999\r\n\r\n');
      assert.match(post, /^HTTP\/1.1 405 .*allow: GET, HEAD/s);
      assert.match(await exchange(httpPort, `GET / HTTP/1.1\r\nA: ${'a'.repeat(20_000)}`), /^HTTP\/1.1 431/);
      assert.match(await exchange(httpPort, '*1\r\n$4\r\nPING\r\n'), /^HTTP\/1.1 400/);
      assert.equal(await pageOf(node, '/healthz'), '200 ok\n');
    }));

  it('answers only the first of many pipelined requests, and a request that arrives in pieces', () =>
    withNode({ httpPort: 0 }, async ({ running: { httpPort } }) => {
      const request = 'GET /healthz HTTP/1.1\r\n\r\n';
      const last = 'GET /healthz HTTP/1.1\r\nConnection: close\r\n\r\n';
      const replies = await exchange(httpPort, request.repeat(1000) + last);
      assert.equal(replies.match(/HTTP\/1.1 200/g)?.length, 1);
      const { socket } = await TestClient.connect(httpPort!);
      const reply = once(socket, 'data');
      for (const character of request)
        await new Promise((resolve) => socket.write(character, () => setImmediate(resolve)));
      socket.end();
      assert.match(String(await reply), /^HTTP\/1.1 200 .*connection: close\r\n\r\nok\n$/s);
    }));

  it('closes the oldest connection when there are too many, so that a probe still succeeds', () =>
    withNode({ httpPort: 0 }, async (node) => {
      const idle: TestClient[] = [];
      while (idle.length < MAX_CONNECTIONS) idle.push(await TestClient.connect(node.running.httpPort!));
      const closed = once(idle[0].socket, 'close');
      assert.equal(await pageOf(node, '/healthz'), '200 ok\n');
      await closed;
      idle[1].write('GET /healthz HTTP/1.1\r\n\r\n');
      await once(idle[1].socket, 'data');
    }));

  it('reports a node that drains as alive but not ready, and is closed afterwards', () =>
    withNode({ httpPort: 0 }, async (node) => {
      const pages: string[] = [];
      await node.running.drain({
        beforeLeaving: async () =>
          void pages.push(await pageOf(node, '/healthz'), await pageOf(node, '/readyz')),
      });
      assert.deepEqual(pages, ['200 ok\n', '503 not ready: the node is shutting down\n']);
      assert.equal(await pageOf(node, '/healthz'), 'ECONNREFUSED');
    }));

  it('leaves no port open if either port is in use', () =>
    withNode({}, async ({ running: { port: taken } }) => {
      const free = await freePort();
      await assert.rejects(startNode({ maxMemoryBytes, port: free, httpPort: taken }), {
        code: 'EADDRINUSE',
        port: taken,
      });
      await assert.rejects(startNode({ maxMemoryBytes, port: taken, httpPort: free }), {
        code: 'EADDRINUSE',
        port: taken,
      });
      assert.ok(await isPortFree(free));
    }));
});
