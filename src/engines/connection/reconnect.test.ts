import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Connection } from './connection.js';
import { eventually, FakeServer, ManualTime } from './fake-server.testkit.js';
import { code, withConnection, withReady } from './staged-connection.testkit.js';

test('rejects calls immediately while it is not connected, and says why', async () => {
  await withConnection({}, async ({ connection, server, time, events }) => {
    const rejected = (message: RegExp): Promise<void> =>
      assert.rejects(connection.call(['GET', 'k']), {
        code: 'NOT_CONNECTED',
        retryable: true,
        mayHaveRun: false,
        message,
      });
    await rejected(/^Not connected to \S+ Call connect\(\) or ready\(\) first\.$/);
    connection.connect();
    assert.equal(connection.state, 'connecting');
    await rejected(/^Still connecting to 127\.0\.0\.1:\d+\.$/);
    const peer = await server.peer();
    await peer.greet();
    await eventually(() => connection.state === 'ready', 'it was ready');
    peer.close();
    await eventually(() => connection.state === 'waiting', 'the end was noticed');
    await rejected(/^Not connected to 127\.0\.0\.1:\d+\. The server at \S+ closed the connection\.$/);
    assert.equal(connection.server, undefined);
    time.advance(50);
    await (await server.peer()).greet();
    await connection.ready();
    connection.close();
    assert.deepEqual(
      events.map((event) => event.kind),
      ['ready', 'broken', 'ready', 'closed'],
    );
    await assert.rejects(connection.call(['GET', 'k']), code('CLOSED'));
    await assert.rejects(connection.ready(), code('CLOSED'));
  });
});

test('doubles the backoff after each failure, and resets it after a stable connection', async () => {
  await withConnection(
    { firstRetryMs: 100, maxRetryMs: 500 },
    async ({ connection, server, time, events }) => {
      connection.connect();
      const waits: number[] = [];
      const readyThenLost = async (readyMs: number): Promise<void> => {
        const peer = await server.peer();
        await peer.greet();
        await eventually(() => connection.state === 'ready', 'it was ready');
        time.advance(readyMs);
        peer.close();
        await eventually(() => connection.state === 'waiting', 'the end was noticed');
        const last = events.at(-1);
        assert.ok(last?.kind === 'broken');
        waits.push(last.retryInMs);
        time.advance(last.retryInMs - 1);
        assert.equal(connection.state, 'waiting', 'not sooner');
        time.advance(1);
        assert.equal(connection.state, 'connecting');
      };
      for (const readyMs of [0, 4_999, 100, 0, 5_000, 0]) await readyThenLost(readyMs);
      assert.deepEqual(waits, [100, 200, 400, 500, 100, 200]);
    },
  );
});

test('hurry() starts the next attempt at once', async () => {
  await withConnection({}, async ({ connection, server }) => {
    connection.hurry();
    assert.equal(connection.state, 'idle', 'it has not been started');
    connection.connect();
    const peer = await server.peer();
    await peer.greet();
    await connection.ready();
    connection.hurry();
    assert.equal(connection.state, 'ready');
    peer.close();
    await eventually(() => connection.state === 'waiting', 'the end was noticed');
    connection.hurry();
    assert.equal(connection.state, 'connecting');
    await (await server.peer()).greet();
    await connection.ready();
  });
});

test('ready() waits through failed attempts until its deadline', async () => {
  const server = await FakeServer.start();
  const { port } = server;
  await server.stop();
  const time = new ManualTime();
  const connection = new Connection({ port, time, connectDeadlineMs: 2_000, random: lowest });
  const ready = connection.ready();
  const rejected = assert.rejects(ready, {
    code: 'CONNECT_FAILED',
    retryable: true,
    message:
      /^The connection to 127\.0\.0\.1:\d+ was not ready within 2000 ms\. The connection to \S+ failed .*ECONNREFUSED/,
  });
  assert.equal(connection.ready(), ready, 'all callers share the promise');
  await eventually(() => connection.state === 'waiting', 'the attempt failed');
  time.advance(1_000);
  await eventually(() => connection.state === 'waiting', 'the next failed');
  time.advance(1_000);
  await rejected;
  connection.close();
});

test('an attempt that hangs is abandoned', async () => {
  await withConnection({ connectDeadlineMs: 2_000 }, async ({ connection, server, time, events }) => {
    const ready = assert.rejects(connection.ready(), code('CONNECT_FAILED'));
    const peer = await server.peer();
    for (let i = 0; i < 3; i++) await peer.request();
    time.advance(2_000);
    await ready;
    await peer.closed();
    await eventually(() => connection.state === 'waiting', 'it was given up');
    const last = events.at(-1);
    assert.ok(last?.kind === 'broken' && !last.wasReady && last.error.code === 'CONNECT_FAILED');
    assert.match(last.error.message, /^Could not connect to \S+ within 2000 ms/);
  });
});

test('close() rejects the calls in flight, and aborts an attempt to connect', async () => {
  await withReady({}, async ({ connection, peer }) => {
    const call = connection.call(['GET', 'k']);
    await peer.request();
    connection.close();
    connection.close();
    await assert.rejects(call, code('CLOSED'));
    await peer.closed();
    assert.equal(connection.state, 'closed');
  });
  await withConnection({}, async ({ connection, server, time }) => {
    const ready = connection.ready();
    const peer = await server.peer();
    connection.close();
    await assert.rejects(ready, code('CLOSED'));
    await peer.closed();
    time.advance(60_000);
    assert.equal(connection.state, 'closed');
  });
});

test('calls in flight and ready() keep the process alive, but an idle connection does not', async () => {
  await withConnection({}, async ({ connection, server, time }) => {
    connection.connect();
    assert.equal(time.alive, 0);
    const ready = connection.ready();
    assert.equal(time.alive, 1);
    const peer = await server.peer();
    await peer.greet();
    await ready;
    time.advance(10);
    assert.equal(time.alive, 0, 'idle');
    const call = connection.call(['GET', 'k']);
    await peer.request();
    assert.equal(time.alive, 1);
    peer.write('_\r\n');
    await call;
    time.advance(10);
    assert.equal(time.alive, 0, 'idle again');
    peer.close();
    await eventually(() => connection.state === 'waiting', 'the end was noticed');
    assert.equal(time.alive, 0);
  });
});

const lowest = { uint32: () => 0, below: () => 0 };
