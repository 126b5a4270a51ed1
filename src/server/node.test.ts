import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { test } from 'vitest';
import { defaults, OptionsError, resolve } from './config/options.js';
import { isLoopback } from './connection/addresses.js';
import { startNode } from './node.js';
import { encode, eventually, TestClient, withNode } from './test-client.testkit.js';

const SMALL = { port: 0, maxMemoryBytes: 2 ** 24 };

test('drain answers all requests, then closes the connections; new ones are refused', async () => {
  const node = await startNode(SMALL);
  const [busy, idle] = [await TestClient.connect(node.port), await TestClient.connect(node.port)];
  await idle.exchange('PING', '+PONG\r\n');
  await busy.ask('SET', 'big', 'v'.repeat(2 ** 20));
  busy.write(encode(['GET', 'big']).repeat(5));
  await idle.exchange('PING', '+PONG\r\n');
  const drained = node.drain();
  assert.equal(node.drain(), drained, 'a second call returns the same promise');
  const replies = await busy.closed();
  assert.ok(
    replies.length > 0 && replies.length % `$1048576\r\n\r\n${'v'.repeat(2 ** 20)}`.length === 0,
    'the client got only complete replies',
  );
  assert.equal(await idle.closed(), '');
  await drained;
  const late = connect(node.port, '127.0.0.1');
  const [error] = (await once(late, 'error')) as [NodeJS.ErrnoException];
  assert.equal(error.code, 'ECONNREFUSED');
});

test('drain refuses a time that is not a number', async () => {
  const node = await startNode(SMALL);
  for (const withinMs of ['8s', Number.NaN, -5])
    await assert.rejects(
      node.drain({ withinMs: withinMs as number }),
      /withinMs must be a number of 0 or more, but is /,
    );
  await node.stop();
});

test('at its deadline, drain closes clients that do not read', async () => {
  const node = await startNode({ ...SMALL, drainTimeoutMs: 1 });
  const client = await TestClient.connect(node.port);
  await client.ask('SET', 'big', 'v'.repeat(2 ** 20));
  client.stopReading();
  client.write(encode(['GET', 'big']).repeat(20));
  await new Promise((resolve) => setImmediate(resolve));
  await node.drain();
  client.close();
});

test('drain ends the waits of blocked and paused clients', async () => {
  await withNode({}, async (node) => {
    const [blocked, paused, pauser] = [await node.connect(), await node.connect(), await node.connect()];
    blocked.send('WAIT', '1', '0');
    await pauser.exchange('CLIENT PAUSE 100000 WRITE', '+OK\r\n');
    paused.send('SET', 'k', '1');
    await eventually(
      () => node.inside.pauses.waitingCount === 1 && node.inside.waits.count === 1,
      'both clients wait',
    );
    await node.running.drain();
    assert.equal(await paused.closed(), '+OK\r\n');
    assert.equal(await blocked.closed(), '');
  });
});

test('stop closes at once, and the port can be used again', async () => {
  const node = await startNode(SMALL);
  const client = await TestClient.connect(node.port);
  await client.exchange('PING', '+PONG\r\n');
  await node.stop();
  await client.closed();
  const again = await startNode({ ...SMALL, port: node.port });
  await again.stop();
});

test('SHUTDOWN drains and calls onShutdown', async () => {
  let asked = 0;
  const onShutdown = (): void => {
    asked++;
  };
  const node = await startNode({ ...SMALL, onShutdown });
  const client = await TestClient.connect(node.port);
  client.write(encode(['PING']) + encode(['SHUTDOWN', 'NOSAVE']) + encode(['PING']));
  assert.equal(await client.closed(), '+PONG\r\n');
  assert.equal(asked, 1);
  await node.drain();
});

test('the start rejects with EADDRINUSE if the port is in use', async () => {
  const node = await startNode(SMALL);
  await assert.rejects(startNode({ ...SMALL, port: node.port }), { code: 'EADDRINUSE' });
  await node.stop();
});

test('a cluster node refuses to start on Bun, but a standalone node starts', async (t) => {
  Object.defineProperty(process.versions, 'bun', { value: '1.5.0', configurable: true });
  t.onTestFinished(() => {
    delete process.versions.bun;
  });
  await assert.rejects(startNode({ ...SMALL, cluster: {} }), /runs on Bun/);
  await (await startNode(SMALL)).stop();
});

test('traffic() returns counters and the state of the node', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await client.exchange('SET k v', '+OK\r\n');
    await client.exchange('GET k', '$1\r\nv\r\n');
    await client.exchange('GET none', '$-1\r\n');
    const { usedBytes, maxBytes, ...rest } = node.running.traffic();
    assert.deepEqual(rest, { commands: 3, hits: 1, misses: 1, evicted: 0, expired: 0, keys: 1, clients: 1 });
    assert.ok(usedBytes > 0 && usedBytes < maxBytes);
  });
});

test('all problems of the options are reported together, with value and remedy', () => {
  const wrong = {
    port: 70_000,
    maxClients: 0,
    host: '0.0.0.0',
    maxBulkBytes: 1.5,
    nosuch: 1,
    log: { info() {}, warn() {}, error() {} } as never,
    idleTimeoutMs: Number.NaN,
  };
  assert.throws(
    () => resolve(wrong),
    (error: unknown) => {
      assert.ok(error instanceof OptionsError);
      assert.equal(error.problems.length, 7);
      for (const part of [
        'port must be an integer from 0 to 65535, but is 70000',
        'maxClients must be an integer from 1 to 1000000, but is 0',
        'host 0.0.0.0',
        'but it lacks debug',
        'maxBulkBytes must be an integer from 1048576 to 536870912, but is 1.5',
        'nosuch',
        'idleTimeoutMs must be an integer from 0 to 2147483647, but is NaN',
      ]) {
        assert.ok(error.message.includes(part), part);
      }
      return true;
    },
  );
});

test('the defaults are valid, and undefined selects the default', () => {
  assert.deepEqual(resolve({}), defaults);
  assert.equal(resolve({ port: undefined as unknown as number }).port, 6379);
  assert.ok(Object.isFrozen(resolve({ port: 1 })));
});

test('a password is required if other machines can connect', () => {
  const reachable = [
    '0.0.0.0',
    '::',
    '10.0.0.1',
    'example.com',
    '127.example.com',
    '::ffff:10.0.0.1',
    'fe80::1%lo',
  ];
  for (const host of reachable) {
    assert.equal(isLoopback(host), false);
    assert.throws(() => resolve({ host }), OptionsError);
    assert.equal(resolve({ host, password: 'x' }).host, host);
  }
  const own = [
    '127.0.0.1',
    '127.1.2.3',
    '::1',
    '::1%lo',
    '0:0:0:0:0:0:0:1',
    '::ffff:127.0.0.1',
    '::FFFF:7f00:1',
    'localhost',
    'LOCALHOST',
  ];
  for (const host of own) assert.equal(resolve({ host }).host, host);
});

test('expired entries are removed in the background, and a smaller maxmemory frees memory', async () => {
  const clock = { now: 1_800_000_000_000, wallMs: () => clock.now, monotonicMs: () => performance.now() };
  await withNode({ clock }, async (node) => {
    const client = await node.connect();
    for (let i = 0; i < 50; i++) {
      const batch = Array.from({ length: 200 }, (_, j) =>
        encode(['SET', `k-${i}-${j}`, 'v'.repeat(100), 'PX', '1000']),
      );
      client.write(batch.join(''));
      await client.expect('+OK\r\n'.repeat(200));
    }
    await client.exchange('SET stays 1', '+OK\r\n');
    clock.now += 2000;
    for (let i = 0; node.inside.store.stats.expired < 9000; i++) {
      assert.ok(i < 1000, 'the expired entries were not removed');
      node.inside.cron.tick();
    }
    for (let i = 0; i < 1000; i++) await client.ask('SET', `large-${i}`, 'v'.repeat(5000));
    const before = node.inside.store.usedBytes;
    await client.exchange('CONFIG SET maxmemory 2mb', '+OK\r\n');
    await eventually(() => {
      node.inside.cron.tick();
      return node.inside.store.usedBytes <= 2 ** 21;
    }, `the store shrinks from ${before} bytes to 2 MiB`);
  });
});
