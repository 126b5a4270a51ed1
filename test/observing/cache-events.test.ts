/** Events that caches receive over real servers: changes by others, and the number of caches in a loader group. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, CacheMemory, createCache } from '#layers/client';
import { ReplyVerbatim } from '#layers/resp';
import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { checkout } from '../docs/page.js';
import { eventually } from '../harness/eventually.js';
import { asOwnProcess } from '../harness/own-process.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';

const PREFIX = 'app:';
/** So that no call fails because the machine is busy. */
const PATIENT = { deadline: '10s', invalidationDeadline: '10s' } as const;

const textOf = (reply: unknown): unknown => (reply instanceof ReplyVerbatim ? reply.body : reply);
const share = (cache: Cache, group = 'db'): number => cache.stats().groups[group].share;

for (const name of ['nuthatch', 'redis'] as const) {
  const skip = name === 'redis' && missingRedis();

  describe(`invalidation events and group shares over ${name}`, skipFor(skip), () => {
    let server: TestServer;
    let proxy: TcpProxy;
    let other: Connection;
    const open: Cache[] = [];

    beforeAll(async () => {
      server = (await (name === 'redis' ? startRedis() : startNuthatch())) as TestServer;
      proxy = await TcpProxy.start(server.port);
      other = new Connection({ port: server.port, deadlineMs: 10_000 });
      await other.ready();
    });
    afterAll(async () => {
      for (const cache of open) cache.close();
      other?.close();
      await proxy?.stop();
      await server?.stop();
    });

    const cache = (prefix = PREFIX): Cache => {
      const url = `redis://127.0.0.1:${proxy.port}`;
      const groups = { db: { cap: 60, processes: 2 } };
      const made = createCache({ url, prefix, groups, ...PATIENT, ...asOwnProcess() });
      open.push(made);
      return made;
    };

    test('the cap of a loader group is divided among all caches with the group, and a cache that loses the server keeps its share', async () => {
      const a = cache();
      const stranger = cache('other:');
      assert.equal(share(a), 1, 'a new cache does not know yet how many others are starting');
      await eventually(
        () => share(a) === 30 && share(stranger) === 30,
        'the share of a single cache follows from the configured number of processes',
      );
      assert.equal(share(a, 'default'), 100);
      const b = cache();
      const c = cache();
      await eventually(
        () => [a, b, c].every((each) => share(each) === 20),
        'three caches share the cap of 60',
      );
      assert.equal(share(a, 'default'), 33);
      assert.equal(share(stranger), 30, 'a cache with another prefix does not count');
      proxy.hang();
      proxy.cut();
      assert.deepEqual(
        [a, b, c].map((each) => share(each)),
        [20, 20, 20],
      );
      proxy.resume();
      await a.ready();
      const d = cache();
      await eventually(
        () => share(d) === 15 && share(a) === 15,
        'a fourth cache is counted once the server can be reached again',
      );
      for (const each of [a, b, c, d, stranger]) each.close();
    });

    // A Nuthatch node has only one user, who has all rights.
    if (name === 'redis') {
      test('a cache that may not subscribe keeps the configured share, and reports the error', async () => {
        await other.call(['ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '+@all', 'resetchannels']);
        const url = `redis://app:secret@127.0.0.1:${server.port}`;
        const a = createCache({ url, groups: { db: { cap: 60, processes: 2 } }, ...PATIENT });
        const told = new Promise<string>((resolve) => {
          a.on('cacheError', ({ operation, error }) => resolve(`${operation}: ${error.message}`));
        });
        assert.match(await told, /^fleet: The server answered SUBSCRIBE with an error: NOPERM/);
        assert.equal(await a.getOrLoad('k', () => 1), 1);
        assert.equal(share(a), 30);
        a.close();
      });

      test('the commands listed in docs/reference/redis-permissions.md are sufficient for all that a cache does', async () => {
        const page = readFileSync(join(checkout, 'docs/reference/redis-permissions.md'), 'utf8');
        const rights = /^## Required commands$(.*?\|)\n\n/ms.exec(page)?.[1] ?? '';
        const commands = [...rights.matchAll(/`([A-Z ]+)`/g)].map(
          ([, name]) => `+${name.toLowerCase().replace(' ', '|')}`,
        );
        assert.ok(commands.length > 10);
        const all = ['-@all', ...commands, 'resetchannels', '&nuthatch:group:*', `~${PREFIX}*`];
        await other.call(['ACL', 'SETUSER', 'narrow', 'on', '>secret', ...all]);
        const url = `redis://narrow:secret@127.0.0.1:${server.port}/2`;
        const near = { maxBytes: '1mb' } as const;
        const made = [{ near }, {}].map((more) => {
          const groups = { db: { cap: 60 } };
          const one = createCache({ url, prefix: PREFIX, groups, ...PATIENT, ...asOwnProcess(), ...more });
          open.push(one);
          return one;
        });
        const errors: string[] = [];
        for (const one of made) one.on('cacheError', ({ error }) => errors.push(error.message));
        await eventually(
          () => made.every((one) => share(one) === 30),
          'the two caches have counted each other',
        );
        const [a, b] = made;
        assert.equal(await a.getOrLoad('k', () => 1), 1);
        assert.equal(await b.getOrLoad('k', () => 2), 1);
        assert.equal(await a.expire('k'), true);
        assert.equal(await b.getOrLoad('k', () => 3), 3);
        assert.equal(await a.writeThrough('k', () => 4), 4);
        assert.equal(await b.get('k'), 4);
        assert.equal(await a.clear(), 1);
        const heard: (string | undefined)[] = [];
        a.on('invalidate', ({ key }) => heard.push(key));
        await eventually(() => heard.length > 0, 'the subscription is active');
        await b.set('heard', 1);
        await eventually(() => heard.includes('heard'), 'the event has arrived');
        assert.deepEqual(errors, []);
        for (const one of made) one.close();
      });
    }

    test('with an `invalidate` listener, a cache gets events for changes of its keys by any client', async () => {
      const a = cache();
      const b = cache();
      await Promise.all([a.ready(), b.ready()]);
      const heard: (string | undefined)[] = [];
      const off = a.on('invalidate', ({ key }) => heard.push(key));
      await eventually(() => heard.length > 0, 'the subscription is active');
      assert.deepEqual(
        heard.splice(0),
        [undefined],
        'the first event says that any key may have changed before',
      );
      const happens = async (change: Promise<unknown>, key: string | undefined): Promise<void> => {
        await change;
        await eventually(() => heard.includes(key), `the event for ${key} has arrived`);
        heard.length = 0;
      };
      await happens(other.call(['SET', `${PREFIX}plain`, '1']), 'plain');
      await happens(other.call(['DEL', `${PREFIX}plain`]), 'plain');
      await happens(b.set('set', 1), 'set');
      await happens(b.delete('set'), 'set');
      await happens(a.set('own', 1), 'own');
      await other.call(['SET', 'elsewhere', '1']);
      await happens(other.call(['FLUSHALL']), undefined);
      proxy.cut();
      await happens(a.ready(), undefined);
      const tracking = async (): Promise<number> =>
        String(await other.call(['CLIENT', 'LIST'], { decode: utf8Text, take: textOf })).match(/flags=\S*B/g)
          ?.length ?? 0;
      assert.equal(await tracking(), 1);
      off();
      while ((await tracking()) > 0);
      await b.set('unheard', 1);
      assert.deepEqual(heard, []);
      a.close();
      b.close();
    });
  });
}

test('a process that only listens for changes is kept alive', async () => {
  const server = await startNuthatch();
  const other = new Connection({ port: server.port, deadlineMs: 10_000 });
  const program = fileURLToPath(new URL('./listening-process.js', import.meta.url));
  const child = spawn(process.execPath, [program, String(server.port)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  try {
    const ended = once(child, 'exit');
    let said = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => void (said += text));
    await eventually(() => said !== '' || child.exitCode !== null, 'the process listens');
    // During some turns of its event loop no event arrives.
    await new Promise((resolve) => setTimeout(resolve, 300));
    await other.ready();
    await other.call(['SET', 'k', 'v']);
    assert.deepEqual(await ended, [0, null]);
    assert.equal(said, 'listens k');
  } finally {
    child.kill('SIGKILL');
    other.close();
    await server.stop();
  }
});

test("caches that share a CacheMemory get events for each other's changes", async () => {
  const memory = new CacheMemory();
  const [a, b] = [createCache({ memory, prefix: PREFIX }), createCache({ memory, prefix: PREFIX })];
  const heard: (string | undefined)[] = [];
  const off = a.on('invalidate', ({ key }) => heard.push(key));
  await b.set('k', 1);
  await a.delete('k');
  off();
  await b.set('k', 2);
  assert.deepEqual(heard, ['k', 'k']);
  a.close();
  b.close();
});
