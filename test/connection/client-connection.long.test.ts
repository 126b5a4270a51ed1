/** The client's connection with real servers: this node, and a real redis-server if one is installed. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type ClientError, createCache } from '#layers/client';
import { ReplyVerbatim } from '#layers/resp';
import { Connection } from '#src/engines/connection/connection.js';
import type { ConnectionEvent } from '#src/engines/connection/connection-event.js';
import type { ConnectionOptions } from '#src/engines/connection/connection-options.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const PASSWORD = 'sécret word';
const TEXT = { decode: utf8Text };
/** For calls that must not fail because the machine is busy. */
const DEADLINE_MS = 10_000;

const servers: Record<string, () => Promise<TestServer | undefined>> = {
  nuthatch: () => startNuthatch(['--password', PASSWORD]),
  redis: () => startRedis(['--requirepass', PASSWORD]),
};

for (const [name, start] of Object.entries(servers)) {
  const skip = name === 'redis' && missingRedis();
  describe(`connection with ${name}`, skipFor(skip), () => {
    let server: TestServer;
    beforeAll(async () => {
      server = (await start()) as TestServer;
    });
    afterAll(async () => {
      await server?.stop();
    });

    async function connected(options: ConnectionOptions = {}): Promise<Connection> {
      const connection = new Connection({
        port: server.port,
        password: PASSWORD,
        deadlineMs: DEADLINE_MS,
        connectDeadlineMs: DEADLINE_MS,
        ...options,
      });
      await connection.ready();
      return connection;
    }

    test('a connection authenticates, sets its name and database, and transfers any bytes', async () => {
      const connection = await connected({ host: 'localhost', database: 2, clientName: 'app-1' });
      assert.match(connection.server?.version ?? '', /^\d+\.\d+/);
      const info = await connection.call(['CLIENT', 'INFO'], TEXT);
      const line = info instanceof ReplyVerbatim ? info.body : '';
      assert.match(line, /name=app-1 .*db=2 .*resp=3/);
      const every = Uint8Array.from({ length: 256 }, (_, byte) => byte);
      const large = new Uint8Array(3_000_000).fill(7);
      const values = ['', 'grüße €', every, 42, -1.5, large];
      const stored = values.map((value, i) => connection.call(['SET', `k${i}`, value, 'PX', 60_000]));
      assert.deepEqual(new Set(await Promise.all(stored)), new Set(['OK']));
      assert.deepEqual(await connection.call(['MGET', 'k0', 'k1', 'k3', 'k4', 'none'], TEXT), [
        '',
        'grüße €',
        '42',
        '-1.5',
        null,
      ]);
      assert.deepEqual(await connection.call(['GET', 'k2']), every);
      assert.deepEqual(await connection.call(['GET', 'k5']), large);
      await assert.rejects(connection.call(['INCR', 'k1']), { replyCode: 'ERR', retryable: false });
      connection.close();
    });

    test('a hundred concurrent callers each get their own replies', async () => {
      const connection = await connected();
      const caller = async (id: number): Promise<void> => {
        for (let i = 0; i < 50; i++) {
          const value = `${id}:${i}`.repeat(1 + ((id * i) % 40));
          const set = connection.call(['SET', `caller:${id}`, value]);
          const get = connection.call(['GET', `caller:${id}`], TEXT);
          assert.deepEqual(await Promise.all([set, get]), ['OK', value]);
        }
      };
      await Promise.all(Array.from({ length: 100 }, (_, id) => caller(id)));
      assert.equal(connection.pendingCalls, 0);
      connection.close();
    });

    test('an invalidation arrives between the replies that it belongs between', async () => {
      const happened: unknown[] = [];
      const reader = await connected({
        setup: [['CLIENT', 'TRACKING', 'ON']],
        onPush: (items) => happened.push(items),
      });
      const noted = { ...TEXT, take: (reply: unknown) => happened.push(reply) };
      await reader.call(['SET', 'tracked', 'old']);
      happened.length = 0;
      // Its own write also causes an invalidation, which must arrive between the two reads.
      await Promise.all([
        reader.call(['GET', 'tracked'], noted),
        reader.call(['SET', 'tracked', 'new'], noted),
        reader.call(['GET', 'tracked'], noted),
      ]);
      const pushed = happened.findIndex((item) => Array.isArray(item));
      assert.deepEqual(happened[pushed], ['invalidate', ['tracked']]);
      assert.ok(
        pushed > 0 && pushed < 3,
        `the invalidation precedes the second read: ${JSON.stringify(happened)}`,
      );
      happened.splice(pushed, 1);
      assert.deepEqual(happened, ['old', 'OK', 'new']);
      reader.close();
    });

    test('a wrong password is refused, and not tried again', async () => {
      const events: ConnectionEvent[] = [];
      const options = { password: 'wrong', onEvent: (event: ConnectionEvent) => events.push(event) };
      await assert.rejects(connected(options), { code: 'AUTHENTICATION' });
      await assert.rejects(connected({ password: undefined } as unknown as ConnectionOptions), {
        code: 'AUTHENTICATION',
        message: /requires a password/,
      });
      assert.equal(events.length, 1);
    });

    test('while a server is stopped calls fail at their deadline, and the connection recovers afterwards', async () => {
      const broken: ConnectionEvent[] = [];
      const connection = await connected({
        deadlineMs: 50,
        maxSilenceMs: 100,
        onEvent: (event) => {
          if (event.kind === 'broken') broken.push(event);
        },
      });
      server.signal('SIGSTOP');
      try {
        await assert.rejects(connection.call(['GET', 'k']), { code: 'DEADLINE', retryable: true });
        // The connection is closed after 100 ms of silence.
        while (connection.state === 'ready') await connection.call(['GET', 'k']).catch(() => {});
        assert.ok(broken[0]?.kind === 'broken' && broken[0].error.code === 'UNRESPONSIVE');
        await assert.rejects(connection.call(['GET', 'k']), { code: 'NOT_CONNECTED' });
      } finally {
        server.signal('SIGCONT');
      }
      await connection.ready();
      assert.equal(await connection.call(['SET', 'k', 'v'], { deadlineMs: DEADLINE_MS }), 'OK');
      connection.close();
    });
  });
}

test('an idle connection does not keep its process alive', async () => {
  const server = await startNuthatch();
  try {
    const program = fileURLToPath(new URL('./idle-process.js', import.meta.url));
    const run = spawnSync(process.execPath, [program, String(server.port)], { timeout: 20_000 });
    assert.deepEqual([run.signal, run.status, run.stdout.toString()], [null, 0, 'v'], run.stderr.toString());
  } finally {
    await server.stop();
  }
});

test('a key that is too long is reported as an error, and its value is loaded all the same', async (t) => {
  const server = await startNuthatch();
  const cache = createCache({
    url: `redis://127.0.0.1:${server.port}`,
    deadline: '10s',
    invalidationDeadline: '10s',
  });
  t.onTestFinished(async () => {
    cache.close();
    await server.stop();
  });
  const key = 'k'.repeat(65_537);
  const problems: unknown[] = [];
  cache.on('cacheError', ({ error }) => problems.push((error as ClientError).code));
  await cache.ready();
  await cache.set(key, 1);
  assert.deepEqual(problems, ['TOO_LARGE']);
  await cache.delete(key);
  assert.equal(cache.stats().pendingInvalidations, 0);
  assert.equal(await cache.getOrLoad(key, () => 2), 2);
});

test('a URL can name the Unix socket of a Redis server', skipFor(missingRedis()), async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'nuthatch-'));
  const path = join(folder, 'redis.sock');
  const server = (await startRedis(['--unixsocket', path, '--requirepass', PASSWORD])) as TestServer;
  t.onTestFinished(async () => {
    await server.stop();
    rmSync(folder, { recursive: true });
  });
  const url = `redis+unix://:${encodeURIComponent(PASSWORD)}@${path}?db=3`;
  const cache = createCache({ url, deadline: '10s', near: { maxBytes: '1mb' } });
  t.onTestFinished(() => cache.close());
  await cache.ready();
  await cache.set('k', 1);
  assert.equal(await cache.get('k'), 1);
  assert.match((await cache.explain('k')).engine, new RegExp(`^redis .* at ${path}$`));
  const broken: ConnectionEvent[] = [];
  const connection = new Connection({
    host: path,
    password: () => PASSWORD,
    database: 3,
    deadlineMs: DEADLINE_MS,
    connectDeadlineMs: DEADLINE_MS,
    maxSilenceMs: 100,
    onEvent: (event) => {
      if (event.kind === 'broken') broken.push(event);
    },
  });
  t.onTestFinished(() => connection.close());
  await connection.ready();
  assert.equal(await connection.call(['EXISTS', 'k']), 1, 'the key is in the database that the URL names');
  server.signal('SIGSTOP');
  try {
    while (connection.state === 'ready') await connection.call(['PING'], { deadlineMs: 50 }).catch(() => {});
  } finally {
    server.signal('SIGCONT');
  }
  assert.ok(broken[0]?.kind === 'broken' && broken[0].error.code === 'UNRESPONSIVE');
  await connection.ready();
});
