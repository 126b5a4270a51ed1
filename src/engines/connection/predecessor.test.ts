import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Connection } from './connection.js';
import type { ConnectionEvent } from './connection-event.js';
import { code, withReady } from './staged-connection.testkit.js';
import { utf8Text } from './string-decoders.js';

test("takes over its predecessor's socket, and uses its own setup commands and callbacks", async () => {
  await withReady({}, async ({ server, connection, peer, time, events, happened }) => {
    const own: unknown[] = [];
    const successor = new Connection({
      port: server.port,
      time,
      predecessor: connection,
      setup: [['CLIENT', 'TRACKING', 'ON']],
      onEvent: (event: ConnectionEvent) => own.push(event.kind),
      onPush: (items) => own.push(items),
    });
    const ready = successor.ready();
    assert.deepEqual(
      [connection.state, events.map(({ kind }) => kind)],
      ['closed', ['ready', 'closed']],
      'the predecessor is closed',
    );
    await assert.rejects(connection.call(['GET', 'k']), code('CLOSED'));
    assert.deepEqual(await peer.request(), ['CLIENT', 'TRACKING', 'ON']);
    peer.write('+OK\r\n');
    await ready;
    const call = successor.call(['GET', 'k'], { decode: utf8Text });
    assert.deepEqual(await peer.request(), ['GET', 'k']);
    peer.write('>2\r\n$10\r\ninvalidate\r\n_\r\n$1\r\nv\r\n');
    assert.equal(await call, 'v');
    assert.deepEqual([own, happened], [['ready', ['invalidate', null]], []]);
    successor.close();
    await peer.closed();
  });
});

test('a successor without setup commands is ready immediately, and later reconnects by itself', async () => {
  await withReady({}, async ({ server, connection, peer, time }) => {
    const successor = new Connection({ port: server.port, time, predecessor: connection });
    await successor.ready();
    assert.equal(successor.server?.version, '7.4.0');
    peer.close();
    while (successor.state !== 'waiting') await new Promise((resolve) => setImmediate(resolve));
    time.advance(50);
    const next = await server.peer();
    await next.greet();
    await successor.ready();
    successor.close();
  });
});

test('opens a new socket if the predecessor is no longer ready', async () => {
  await withReady({}, async ({ server, connection, time }) => {
    connection.close();
    const successor = new Connection({ port: server.port, time, predecessor: connection });
    const ready = successor.ready();
    await (await server.peer()).greet();
    await ready;
    successor.close();
  });
});
