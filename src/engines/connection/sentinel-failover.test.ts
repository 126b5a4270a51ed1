import assert from 'node:assert/strict';
import type { TLSSocket } from 'node:tls';
import { test } from 'vitest';
import { ClientError, type ClientErrorCode } from '../errors/errors.js';
import { certificate, privateKey } from './certificate.testkit.js';
import { Connection } from './connection.js';
import { eventually, type FakePeer, FakeServer, GREETING, ManualTime } from './fake-server.testkit.js';
import { SentinelGroup } from './sentinel-failover.js';
import { serverAt } from './server-address.js';

const SENTINEL_GREETING = GREETING.replace('$10\r\nstandalone', '$8\r\nsentinel');
const REPLICA_GREETING = GREETING.replace('$6\r\nmaster', '$7\r\nreplica');

interface Stage {
  readonly sentinels: readonly FakeServer[];
  /** The data servers of the group. */
  readonly servers: readonly FakeServer[];
  readonly time: ManualTime;
  /** Connects to the primary. */
  connect(): Connection;
}

async function withGroup(count: number, body: (stage: Stage) => Promise<void>): Promise<void> {
  const [a, b, ...sentinels] = await Promise.all(Array.from({ length: count + 2 }, () => FakeServer.start()));
  const time = new ManualTime();
  const endpoint = new SentinelGroup(
    'shop',
    sentinels.map(({ port }) => ({ port, time })),
  );
  const connections: Connection[] = [];
  const connect = (): Connection => {
    // This generator always picks the longest backoff, which is 50 ms at first.
    const random = { uint32: () => 2 ** 32 - 1, below: () => 0 };
    const connection = new Connection({ endpoint, time, random, connectDeadlineMs: 60_000 });
    connections.push(connection);
    connection.connect();
    return connection;
  };
  try {
    await body({ sentinels, servers: [a, b], time, connect });
  } finally {
    for (const connection of connections) connection.close();
    await Promise.all([a, b, ...sentinels].map((server) => server.stop()));
  }
}

function bulks(...texts: readonly (string | number)[]): string {
  return `*${texts.length}\r\n${texts.map((text) => `$${`${text}`.length}\r\n${text}\r\n`).join('')}`;
}

/** Answers the next handshake with this greeting. */
async function acceptHandshake(server: FakeServer, greeting = GREETING): Promise<FakePeer> {
  const peer = await server.peer();
  for (let i = 0; i < 3; i++) await peer.request();
  peer.write(`${greeting}+OK\r\n+OK\r\n`);
  return peer;
}

/** Expects a request for the primary's address, and sends this reply. */
async function answers(peer: FakePeer, reply: string): Promise<void> {
  assert.deepEqual(await peer.request(), ['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'shop']);
  peer.write(reply);
}

/** Plays a Sentinel for the next connection: answers its handshake, its subscriptions and its requests with `reply`. */
async function letAsk(sentinel: FakeServer, reply: string): Promise<FakePeer> {
  const peer = await acceptHandshake(sentinel, SENTINEL_GREETING);
  await answers(peer, reply);
  for (const channel of ['+switch-master', '+promoted-slave', '+sdown']) {
    assert.deepEqual(await peer.request(), ['SUBSCRIBE', channel]);
    peer.write(bulks('subscribe', channel, 1).replace('*', '>'));
  }
  await answers(peer, reply);
  return peer;
}

/** Makes the Sentinel report this server as the primary, and the ports in `others` as its fellow Sentinels. */
async function names(sentinel: FakeServer, { port }: FakeServer, others: number[] = []): Promise<FakePeer> {
  const peer = await letAsk(sentinel, bulks('127.0.0.1', port));
  assert.deepEqual(await peer.request(), ['SENTINEL', 'SENTINELS', 'shop']);
  const maps = others.map((other) =>
    bulks('name', 'x', 'ip', '127.0.0.1', 'port', other).replace('*6', '%3'),
  );
  peer.write(`*${others.length}\r\n${maps.join('')}`);
  return peer;
}

function says(peer: FakePeer, message: string, channel = '+switch-master'): void {
  peer.write(bulks('message', channel, message).replace('*', '>'));
}

/** Waits until the connection has failed, and then lets its backoff elapse. */
async function waitForRetry(connection: Connection, time: ManualTime): Promise<void> {
  await eventually(() => connection.state === 'waiting', 'the connection is waiting');
  time.advance(50);
}

test('connects to the primary that a Sentinel reports, and shows its address and group in errors', async () => {
  await withGroup(1, async ({ sentinels, servers: [primary], connect }) => {
    const connection = connect();
    await names(sentinels[0], primary);
    const peer = await acceptHandshake(primary);
    await connection.ready();
    const call = assert.rejects(connection.call(['GET', 'k']), (error: Error) => {
      assert.match(error.message, new RegExp(`127\\.0\\.0\\.1:${primary.port} \\(shop\\)`));
      return true;
    });
    await peer.request();
    peer.close();
    await call;
  });
});

test('skips Sentinels that fail or are silent, and asks the one that answered first next time', async () => {
  await withGroup(3, async ({ sentinels: [gone, silent, third], servers: [primary], time, connect }) => {
    const connection = connect();
    (await gone.peer()).close();
    const late = await silent.peer();
    time.advance(250);
    const sentinel = await names(third, primary);
    const peer = await acceptHandshake(primary);
    await connection.ready();
    for (let i = 0; i < 3; i++) await late.request();
    late.write(`${SENTINEL_GREETING}+OK\r\n+OK\r\n`);
    await answers(late, bulks('127.0.0.1', 1));
    await late.closed();
    assert.equal(connection.state, 'ready', 'a late answer changes nothing');
    sentinel.close();
    peer.close();
    await waitForRetry(connection, time);
    await names(third, primary);
    await acceptHandshake(primary);
    await connection.ready();
  });
});

test('disconnects from a replica and asks the Sentinel again', async () => {
  await withGroup(1, async ({ sentinels, servers: [old, primary], time, connect }) => {
    const connection = connect();
    const sentinel = await names(sentinels[0], old);
    const peer = await acceptHandshake(old, REPLICA_GREETING);
    await peer.closed();
    await waitForRetry(connection, time);
    await answers(sentinel, bulks('127.0.0.1', primary.port));
    const next = await acceptHandshake(primary);
    await connection.ready();
    const call = assert.rejects(connection.call(['DEL', 'k']), { replyCode: 'READONLY' });
    await next.request();
    next.write('-READONLY no writes here\r\n');
    await call;
    await waitForRetry(connection, time);
    await answers(sentinel, bulks('127.0.0.1', old.port));
    await acceptHandshake(old);
    await connection.ready();
  });
});

test('reconnects all connections when the primary changes', async () => {
  await withGroup(1, async ({ sentinels, servers: [old, primary], time, connect }) => {
    const all = [connect(), connect()];
    const sentinel = await names(sentinels[0], old);
    for (const _ of all) await acceptHandshake(old);
    await Promise.all(all.map((connection) => connection.ready()));
    says(sentinel, `other 127.0.0.1 ${old.port} 127.0.0.1 ${primary.port}`);
    says(sentinel, `shop 127.0.0.1 ${old.port} 127.0.0.1 ${primary.port}`);
    for (const connection of all)
      await eventually(() => connection.state === 'waiting', 'the client has disconnected');
    time.advance(50);
    await answers(sentinel, bulks('127.0.0.1', primary.port));
    for (const _ of all) await acceptHandshake(primary);
    await Promise.all(all.map((connection) => connection.ready()));
    // The periodic check finds a failover whose message was lost.
    time.advance(5_000);
    await answers(sentinel, bulks('127.0.0.1', old.port));
    for (const connection of all)
      await eventually(() => connection.state === 'waiting', 'the client has disconnected');
  });
});

test.each([
  ['a message', (peer: FakePeer) => says(peer, 'sentinel x 127.0.0.1 1 @ shop 127.0.0.1 2', '+sdown')],
  ['the periodic check', undefined],
])('leaves a Sentinel that is cut off together with the former primary, after %s', async (_, announce) => {
  await withGroup(2, async ({ sentinels: [cutOff, other], servers: [old, primary], time, connect }) => {
    const connection = connect();
    const sentinel = await names(cutOff, old);
    // The second attempt proves that the client has read all replies of the Sentinel, so no deadline passes below.
    (await old.peer()).close();
    await waitForRetry(connection, time);
    await answers(sentinel, bulks('127.0.0.1', old.port));
    await acceptHandshake(old);
    await connection.ready();
    if (announce !== undefined) announce(sentinel);
    else {
      time.advance(5_000);
      await answers(sentinel, bulks('127.0.0.1', old.port));
    }
    assert.deepEqual(await sentinel.request(), ['SENTINEL', 'CKQUORUM', 'shop']);
    sentinel.write('-NOQUORUM 1 usable Sentinels.\r\n');
    await sentinel.closed();
    time.advance(1);
    const next = await names(other, primary);
    await waitForRetry(connection, time);
    await answers(next, bulks('127.0.0.1', primary.port));
    await acceptHandshake(primary);
    await connection.ready();
  });
});

test('connections move as soon as the leading Sentinel has promoted a replica, and only once', async () => {
  await withGroup(1, async ({ sentinels, servers: [old, primary], time, connect }) => {
    const connection = connect();
    const sentinel = await names(sentinels[0], old);
    await acceptHandshake(old);
    await connection.ready();
    const promoted = (group: string, port: number): string =>
      `slave 127.0.0.1:${port} 127.0.0.1 ${port} @ ${group} 127.0.0.1 ${old.port}`;
    says(sentinel, promoted('shop', primary.port), '+promoted-slave');
    await waitForRetry(connection, time);
    await answers(sentinel, bulks('127.0.0.1', primary.port));
    const peer = await acceptHandshake(primary);
    await connection.ready();

    says(sentinel, promoted('other', 1), '+promoted-slave');
    says(sentinel, `shop 127.0.0.1 ${old.port} 127.0.0.1 ${primary.port}`);
    const call = connection.call(['PING']);
    await peer.request();
    peer.write('+PONG\r\n');
    assert.equal(await call, 'PONG');
    assert.equal(connection.state, 'ready');
  });
});

test('skips the backoff when a Sentinel reports a new primary', async () => {
  await withGroup(1, async ({ sentinels, servers: [old, primary], time, connect }) => {
    const connection = connect();
    const sentinel = await names(sentinels[0], old);
    for (let attempt = 0; attempt < 5; attempt++) {
      (await old.peer()).close();
      await eventually(() => connection.state === 'waiting', 'the attempt has failed');
      if (attempt === 4) break;
      time.advance(50 * 2 ** attempt);
      await answers(sentinel, bulks('127.0.0.1', old.port));
    }
    says(sentinel, `shop 127.0.0.1 ${old.port} 127.0.0.1 ${primary.port}`);
    await answers(sentinel, bulks('127.0.0.1', primary.port));
    await acceptHandshake(primary);
    await connection.ready();
  });
});

test('asks another Sentinel, even a discovered one, after 3 s of failed attempts', async () => {
  await withGroup(2, async ({ sentinels: [first, second], servers: [old, primary], time, connect }) => {
    const learnt = await FakeServer.start();
    const connection = connect();
    const sentinel = await names(first, old, [second.port, learnt.port]);
    await second.stop();
    (await old.peer()).close();
    await waitForRetry(connection, time);
    // Once this request arrives, the client must have read the list of the other Sentinels.
    await answers(sentinel, bulks('127.0.0.1', old.port));
    (await old.peer()).close();
    await eventually(() => connection.state === 'waiting', 'the attempt has failed');
    time.holdUp(3_000);
    time.advance(100);
    await sentinel.closed();
    await names(learnt, primary);
    await acceptHandshake(primary);
    await connection.ready();
    connection.close();
    await learnt.stop();
  });
});

test('disconnects from the Sentinel when the last connection to the primary is closed', async () => {
  await withGroup(1, async ({ sentinels, servers: [primary], time, connect }) => {
    const all = [connect(), connect()];
    const sentinel = await names(sentinels[0], primary);
    for (const _ of all) await acceptHandshake(primary);
    await Promise.all(all.map((connection) => connection.ready()));
    for (const connection of all) connection.close();
    await sentinel.closed();
    time.advance(60_000);
    assert.equal(time.alive, 0);
    assert.equal(sentinel.unread, 0);
  });
});

test('closing the last connection abandons the attempt to reach a silent Sentinel', async () => {
  await withGroup(2, async ({ sentinels: [silent], connect }) => {
    const connection = connect();
    const peer = await silent.peer();
    connection.close();
    await peer.closed();
  });
});

test('error messages name the Sentinel and the group, and say what is wrong', async () => {
  const unknown = async (sentinel: FakeServer): Promise<void> => {
    const peer = await letAsk(sentinel, '_\r\n');
    assert.deepEqual(await peer.request(), ['INFO', 'sentinel']);
    const text = 'txt:# Sentinel\r\nsentinel_masters:1\r\nmaster0:name=orders,status=ok\r\n';
    peer.write(`=${text.length}\r\n${text}\r\n`);
  };
  const refused = async (sentinel: FakeServer): Promise<void> => {
    const peer = await sentinel.peer();
    await peer.request();
    peer.write('-NOAUTH HELLO must be called with the client already authenticated\r\n');
  };
  const plain = async (server: FakeServer): Promise<void> => {
    await answers(await acceptHandshake(server), "-ERR unknown command 'SENTINEL'\r\n");
  };
  const forbidden = async (sentinel: FakeServer): Promise<void> => {
    await answers(await acceptHandshake(sentinel, SENTINEL_GREETING), '-NOPERM no permissions\r\n');
  };
  const cases: readonly [(sentinel: FakeServer) => Promise<void>, ClientErrorCode, string][] = [
    [unknown, 'UNSUPPORTED_SERVER', "ADDRESS does not know the group 'shop'. It monitors 'orders'"],
    [forbidden, 'UNSUPPORTED_SERVER', 'ADDRESS refused to name the primary \\(NOPERM'],
    [refused, 'AUTHENTICATION', 'Sentinel at ADDRESS rejected the login. Check connection.sentinel.password'],
    [plain, 'UNSUPPORTED_SERVER', 'ADDRESS is not a Sentinel. Use the port'],
    [async (sentinel) => (await sentinel.peer()).close(), 'CONNECT_FAILED', 'ADDRESS closed the connection'],
  ];
  for (const [play, code, text] of cases) {
    await withGroup(1, async ({ sentinels: [sentinel], connect }) => {
      const connection = connect();
      const failed = connection.ready().catch((error) => error);
      await play(sentinel);
      await eventually(() => connection.state === 'waiting', 'the attempt has failed');
      const error = await connection.call(['PING']).catch((absence) => absence.cause);
      assert.ok(error instanceof ClientError);
      assert.equal(error.code, code, error.message);
      const expected = `^No Sentinel reported the primary of 'shop'\\. .*${text.replace('ADDRESS', `127.0.0.1:${sentinel.port}`)}`;
      assert.match(error.message, new RegExp(expected));
      connection.close();
      await failed;
    });
  }
});

test('a primary that is announced by IP address may have a certificate for any Sentinel in the URL', async (t) => {
  const primary = await FakeServer.start({ cert: certificate, key: privateKey });
  t.onTestFinished(() => primary.stop());
  const ready = (hosts: string): Promise<void> => {
    // The endpoint is left out, because the Sentinels do not exist.
    const { endpoint: _, ...options } = serverAt(`rediss+sentinel://${hosts}/shop`, [], {
      tls: { ca: certificate },
    });
    const connection = new Connection({
      ...options,
      host: '127.0.0.1',
      port: primary.port,
      time: new ManualTime(),
    });
    t.onTestFinished(() => connection.close());
    return connection.ready();
  };
  const [peer] = await Promise.all([acceptHandshake(primary), ready('other.test,cache.test')]);
  assert.equal((peer.socket as TLSSocket).servername, false);
  await assert.rejects(ready('other.test'), { code: 'TLS_REFUSED' });
});
