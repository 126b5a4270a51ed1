import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ALL_VALUES } from '../changes/interest.testkit.js';
import type { ConnectionOptions } from '../connection/connection-options.js';
import {
  eventually,
  type FakePeer,
  FakeServer,
  GREETING,
  ManualTime,
} from '../connection/fake-server.testkit.js';
import { code } from '../connection/staged-connection.testkit.js';
import type { FoundServer } from '../drivers/driver-factory.js';
import { type Engine, type EngineListener, returnAnswer } from '../drivers/engine.js';
import { CacheMemory } from '../drivers/memory/cache-memory.js';
import { MemoryDriver } from '../drivers/memory/memory-driver.js';
import { recordingListener } from '../drivers/recording-listener.testkit.js';
import { jsonSerializer } from '../values/serializer.js';
import { ForwardingEngine } from './engine-source.js';
import { ServerProbe } from './server-probe.js';

const MISS = '*1\r\n$4\r\nmiss\r\n';

interface Stage {
  readonly server: FakeServer;
  readonly engine: Engine;
  readonly time: ManualTime;
  readonly told: string[];
  /** The servers for which a Redis driver has been created. */
  readonly found: FoundServer[];
  /** The listeners that were passed to those drivers. */
  readonly hosts: EngineListener[];
}

async function withProbe(
  body: (stage: Stage) => Promise<void>,
  connection: ConnectionOptions = {},
): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const told: string[] = [];
  const found: FoundServer[] = [];
  const hosts: EngineListener[] = [];
  const options = { serializer: jsonSerializer, leaseMs: 5_000, near: ALL_VALUES, node: 2 };
  const probe = new ServerProbe(
    { ...connection, port: server.port, time },
    options,
    recordingListener(told),
    {
      createRedisDriver: (_server, all, host, what) => {
        found.push(what);
        hosts.push(host);
        // With a near cache, this stand-in would call its listener from its constructor, which no Redis driver does.
        return new MemoryDriver(
          new CacheMemory({ maxBytes: 2 ** 20, time }),
          { ...all, near: undefined },
          host,
        );
      },
    },
  );
  const engine = new ForwardingEngine(probe);
  try {
    await body({ server, engine, time, told, found, hosts });
  } finally {
    engine.close();
    await server.stop();
  }
}

/** Accepts a connection, answers its handshake, and expects INFO. */
async function askedBy(server: FakeServer): Promise<FakePeer> {
  const peer = await server.peer();
  await peer.greet();
  assert.deepEqual(await peer.request(), ['INFO', 'server']);
  return peer;
}

/** Returns the reply to HELLO of a server in the given mode. */
function greetingOf(mode: string): string {
  return GREETING.replace('$10\r\nstandalone', `$${mode.length}\r\n${mode}`);
}

function info(fields: string): string {
  const text = `# Server\r\n${fields}`;
  return `=${text.length + 4}\r\ntxt:${text}\r\n`;
}

const NUTHATCH = info('redis_version:7.4.0\r\nnuthatch_version:0.3.1\r\nredis_mode:standalone\r\n');
const REDIS = info('redis_version:7.4.0\r\nredis_mode:standalone\r\n');
const VALKEY = info(
  'redis_version:7.2.4\r\nserver_name:valkey\r\nvalkey_version:8.1.0\r\nexecutable:/valkey-server\r\n',
);

test('calls are rejected and ready() waits until a Nuthatch node has been recognized', async () => {
  await withProbe(async ({ server, engine, told, found }) => {
    await assert.rejects(engine.read('k', 'lease', 100, returnAnswer), code('NOT_CONNECTED'));
    assert.equal(engine.description, `a server at 127.0.0.1:${server.port}`);
    const ready = engine.ready();
    const probe = await askedBy(server);
    await assert.rejects(engine.remove('k', 100), code('NOT_CONNECTED'));
    probe.write(NUTHATCH);
    assert.deepEqual(await probe.request(), ['LEASE.ACKS', 'PUSH'], 'over the same connection');
    probe.write('+OK\r\n');
    await ready;
    assert.equal(engine.description, `nuthatch 0.3.1 at 127.0.0.1:${server.port}`);
    const read = engine.read('k', 'lease', 100, returnAnswer);
    await probe.answerProbe();
    assert.deepEqual(await probe.request(), ['LEASE.GET', 'k']);
    probe.write(MISS);
    assert.deepEqual([(await read).status, (await read).node], ['miss', 2]);
    assert.deepEqual(told, ['reachable 2', 'stamp']);
    assert.deepEqual(found, []);
  });
});

test('a Redis or Valkey server gets the Redis driver', async () => {
  for (const [reply, kind, version, isDirect] of [
    // This reply names no executable, like that of a proxy.
    [REDIS, 'redis', '7.4.0', false],
    [VALKEY, 'valkey', '8.1.0', true],
  ] as const) {
    await withProbe(async ({ server, engine, found }) => {
      const ready = engine.ready();
      (await askedBy(server)).write(reply);
      await ready;
      assert.deepEqual(found, [{ kind, version, mode: 'standalone', isDirect }]);
      assert.equal((await engine.read('k', 'look', 100, returnAnswer)).status, 'miss');
    });
  }
});

test('a server that cannot answer INFO yet is asked again, also over a new connection', async () => {
  await withProbe(async ({ server, engine, time, told, found }) => {
    const ready = assert.rejects(engine.ready(), code('REPLY'));
    const probe = await askedBy(server);
    probe.write('-LOADING loading the dataset in memory\r\n');
    await ready;
    assert.deepEqual(told.splice(0), ['unreachable 2']);
    await assert.rejects(engine.read('k', 'look', 100, returnAnswer), /LOADING/);
    time.advance(1_000);
    assert.deepEqual(await probe.request(), ['INFO', 'server']);
    probe.close();
    await eventually(() => told.length > 0, 'the loss was told');
    time.advance(50);
    const again = engine.ready();
    (await askedBy(server)).write(REDIS);
    await again;
    assert.equal(found.length, 1);
  });
});

test('a server that answers too late is asked again over another connection', async () => {
  await withProbe(
    async ({ server, engine, time, told, found }) => {
      const ready = assert.rejects(engine.ready(), code('CONNECT_FAILED'));
      const probe = await askedBy(server);
      time.advance(120);
      await ready;
      await probe.closed();
      assert.deepEqual(told.splice(0), ['unreachable 2']);
      time.advance(50);
      const again = engine.ready();
      (await askedBy(server)).write(REDIS);
      await again;
      assert.equal(found.length, 1);
    },
    { connectDeadlineMs: 100, maxSilenceMs: 60_000 },
  );
});

test('ready() rejects if the connection breaks before the reply and no new one can be opened in time', async () => {
  await withProbe(async ({ server, engine, time, told }) => {
    const ready = assert.rejects(engine.ready(), code('CONNECT_FAILED'));
    (await askedBy(server)).close();
    await eventually(() => told.length === 1, 'the loss was told');
    time.advance(2_000);
    await ready;
  });
});

test('a new connection cancels the timer that would have asked again over the old one', async () => {
  await withProbe(async ({ server, engine, time, told }) => {
    const ready = assert.rejects(engine.ready(), code('REPLY'));
    const probe = await askedBy(server);
    probe.write('-LOADING loading the dataset in memory\r\n');
    await ready;
    probe.close();
    await eventually(() => told.length === 2, 'the loss was told');
    time.advance(50);
    const next = await askedBy(server);
    const again = assert.rejects(engine.ready(), code('REPLY'));
    next.write('-LOADING loading the dataset in memory\r\n');
    await again;
    time.advance(1_100);
    assert.deepEqual(await next.request(), ['INFO', 'server']);
    const last = engine.ready();
    next.write(REDIS);
    await last;
    assert.equal(next.unread, 0);
  });
});

test('an unsupported server is refused with a reason, until another server takes over its address', async () => {
  for (const [mode, reply, why] of [
    [
      'standalone',
      info('redis_version:6.0.16\r\n'),
      /runs redis 6\.0\.16, which is too old\. Upgrade to Redis 6\.2 or later/,
    ],
    [
      'standalone',
      info('nuthatch_version:0.1.0\r\n'),
      /runs nuthatch 0\.1\.0 in a build from before that release.* Upgrade the node/,
    ],
    ['cluster', REDIS, /runs redis 7\.4\.0 as a node of a cluster, but a standalone/],
    ['sentinel', VALKEY, /runs valkey 8\.1\.0 as a Sentinel, which stores no keys\. Use/],
  ] as const) {
    await withProbe(async ({ server, engine, time, told, found }) => {
      const ready = assert.rejects(engine.ready(), code('UNSUPPORTED_SERVER'));
      const probe = await server.peer();
      for (let i = 0; i < 3; i++) await probe.request();
      probe.write(`${greetingOf(mode)}+OK\r\n+OK\r\n`);
      assert.deepEqual(await probe.request(), ['INFO', 'server']);
      probe.write(reply);
      await ready;
      await assert.rejects(engine.ready(), why, 'who asks later is told at once');
      await assert.rejects(engine.read('k', 'look', 100, returnAnswer), why);
      assert.deepEqual([told.splice(0), found], [['unreachable 2'], []]);
      probe.close();
      await eventually(() => told.length > 0, 'the loss was told');
      time.advance(50);
      const again = engine.ready();
      (await askedBy(server)).write(REDIS);
      await again;
      assert.equal(found.length, 1);
    });
  }
});

test('a database other than 0 is refused on a Redis Cluster, with an explanation', async () => {
  await withProbe(
    async ({ server, engine }) => {
      const ready = assert.rejects(engine.ready(), /only database 0\. Remove \/3 from the URL/);
      const peer = await server.peer();
      for (let i = 0; i < 4; i++) await peer.request();
      peer.write(`${greetingOf('cluster')}+OK\r\n+OK\r\n-ERR SELECT is not allowed in cluster mode\r\n`);
      await ready;
      await assert.rejects(engine.read('k', 'look', 100, returnAnswer), /only database 0/);
    },
    { database: 3 },
  );
});

test('after a reconnect the server is asked again, and a different kind of server gets a new driver', async () => {
  await withProbe(async ({ server, engine, told, found, hosts }) => {
    const ready = engine.ready();
    (await askedBy(server)).write(REDIS);
    await ready;
    await eventually(() => told.length === 1, 'it was told that it is reachable');
    hosts[0]?.onReachability(undefined, 2);
    const same = await askedBy(server);
    same.write(REDIS);
    await same.closed();
    hosts[0]?.onReachability(undefined, 2);
    const probe = await askedBy(server);
    assert.equal(found.length, 1, 'it is the same');
    told.length = 0;
    probe.write(`${NUTHATCH}+OK\r\n`);
    await eventually(() => engine.description.startsWith('nuthatch'), 'the other engine was made');
    await engine.ready();
    assert.equal(engine.description, `nuthatch 0.3.1 at 127.0.0.1:${server.port}`);
    assert.deepEqual(told, ['untrusted 2', 'reachable 2'], 'what the other has read is told of no more');
  });
});

for (const [what, greeting] of [
  ['a node of a cluster', greetingOf('cluster')],
  ['another version', GREETING.replace('7.4.0', '8.0.0')],
])
  test(`a driver that reconnects to ${what} is dropped before it can send a call`, async () => {
    await withProbe(async ({ server, engine, time, told }) => {
      const ready = engine.ready();
      const first = await askedBy(server);
      first.write(`${NUTHATCH}+OK\r\n`);
      await ready;
      first.close();
      await eventually(() => told.includes('unreachable 2'), 'the loss was reported');
      told.length = 0;
      time.advance(50);
      const second = await server.peer();
      await second.request();
      second.write(greeting + '+OK\r\n'.repeat(3));
      await askedBy(server);
      assert.deepEqual(told, ['untrusted 2']);
      await assert.rejects(engine.remove('k', 100), code('NOT_CONNECTED'));
    });
  });

test('a closed probe stops asking the server', async () => {
  await withProbe(async ({ server, engine, time, told }) => {
    const ready = assert.rejects(engine.ready(), code('CLOSED'));
    const probe = await askedBy(server);
    engine.close();
    await ready;
    await probe.closed();
    await assert.rejects(engine.ready(), code('CLOSED'));
    await assert.rejects(engine.read('k', 'look', 100, returnAnswer), code('CLOSED'));
    time.advance(60_000);
    assert.deepEqual(told, []);
  });
});
