/** A restart or a failover of a server outside a cluster brings nothing back. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, type TestContext, test } from 'vitest';
import type { Cache } from '#layers/client';
import { keepEverything } from '#src/client/near/working-set.testkit.js';
import { returnAnswer, silentListener } from '#src/engines/drivers/engine.js';
import { READING_MS } from '#src/engines/drivers/redis/history/histories.js';
import { forgetWarnings } from '#src/engines/errors/warnings.js';
import { jsonSerializer } from '#src/engines/values/serializer.js';
import { ownConnections } from '../conformance/redis-world.js';
import { SentinelServers } from '../conformance/sentinel-world.js';
import { RawConnection } from '../harness/connection.js';
import { becomesTrue, eventually, succeeds } from '../harness/eventually.js';
import { createMemoryDirectory } from '../harness/memory-directory.js';
import { buildRelease, missingRelease, RELEASES } from '../harness/releases.js';
import { missing, start, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { isFullRun } from '../harness/test-size.js';
import { keep } from '../near-cache/confirmed-hits.testkit.js';
import {
  clientOpeners,
  connected,
  killsMutants,
  type LosingServers,
  opener,
  runHistoryModel,
} from './history-model.js';

const POLL = { intervalMs: 20 } as const;
/** A mutant waits this long for something that normally takes a second. */
const NOTICE = { ...POLL, timeoutMs: 5_000 } as const;

async function call(port: number, ...words: (string | number)[]): Promise<string> {
  const connection = await RawConnection.open(port);
  try {
    return String(await connection.call(...words.map((word) => Buffer.from(String(word)))));
  } finally {
    connection.close();
  }
}

/** Resolves once the replica has everything that the primary has. */
async function synced(primary: number, replica: number): Promise<void> {
  const mark = String(Math.random());
  await call(primary, 'SET', 'synced', mark);
  await eventually(
    async () => (await call(replica, 'GET', 'synced')) === mark,
    'the replica is in sync',
    POLL,
  );
}

/** A server that restarts from its last snapshot. */
class Server implements LosingServers {
  readonly #program: string;
  readonly #directory = createMemoryDirectory('nuthatch-history-');
  #process: TestServer | undefined;
  port = 0;

  private constructor(program: string) {
    this.#program = program;
  }

  static async start(t: TestContext, program: string): Promise<Server> {
    const server = new Server(program);
    t.onTestFinished(async () => {
      await server.#kill();
      rmSync(server.#directory, { recursive: true, force: true });
    });
    await server.changeHistory();
    return server;
  }

  get url(): string {
    return `redis://127.0.0.1:${this.port}`;
  }

  beginLoss(): Promise<unknown> {
    // SAVE is refused while the server is writing a snapshot for a replica.
    return eventually(async () => (await call(this.port, 'SAVE')) === 'OK', 'the snapshot is saved', POLL);
  }

  async changeHistory(): Promise<void> {
    await this.#kill();
    const args = [
      '--bind',
      '127.0.0.1',
      '--dir',
      this.#directory,
      '--save',
      '',
      '--repl-diskless-sync-delay',
      '0',
    ];
    const command = (port: number): string[] => [this.#program, '--port', String(port), ...args];
    this.#process = await start(this.#program, command, { port: this.port || undefined });
    this.port = this.#process.port;
    await eventually(async () => (await call(this.port, 'PING')) === 'PONG', 'the snapshot is loaded', POLL);
  }

  async follow(primary: Server): Promise<void> {
    await call(this.port, 'REPLICAOF', '127.0.0.1', primary.port);
    await synced(primary.port, this.port);
  }

  /** Resolves when this much time has passed on the server. */
  async pass(ms: number): Promise<void> {
    await call(this.port, 'SET', 'timer', '', 'PX', ms);
    await eventually(async () => (await call(this.port, 'EXISTS', 'timer')) === '0', 'time has passed', POLL);
  }

  promote(): Promise<unknown> {
    return call(this.port, 'REPLICAOF', 'NO', 'ONE');
  }

  async #kill(): Promise<void> {
    this.#process?.signal('SIGKILL');
    await this.#process?.stop();
  }
}

async function store(cache: Cache, key: string, value: unknown, tags: string[] = []): Promise<void> {
  await cache.getOrLoad(key, () => value, { tags });
  await cache.settled();
}

const failing = (): never => assert.fail('The database is down.');

for (const program of ['valkey-server', 'redis-server']) {
  // Redis has the older INFO and no IFEQ, so it runs the model in every run.
  const isModelOnly = program === 'redis-server' && !isFullRun && !missing('valkey-server');

  describe(`the history of ${program}`, skipFor(missing(program)), () => {
    test('the model passes with restarts from a snapshot that has a replication ID', async (t) => {
      const [server, replica] = await Promise.all([Server.start(t, program), Server.start(t, program)]);
      await replica.follow(server);
      const opens = [
        opener(t, { url: server.url }),
        opener(t, { url: server.url, near: { maxBytes: '1mb' } }),
        ...(await clientOpeners(t, 'one', server.port)),
      ];
      await killsMutants(isModelOnly ? [] : ['trustsEveryStamp', 'marksNoSetValues'], (prefix) =>
        runHistoryModel(server, opens, prefix, 2),
      );
    });
    if (isModelOnly) return;

    test('the model passes on a ring, one of whose servers restarts', async (t) => {
      const servers = await Promise.all([Server.start(t, program), Server.start(t, program)]);
      await runHistoryModel(servers[0], [opener(t, { nodes: servers.map(({ url }) => url) })], 'ring:', 1);
    });

    test('in a ring, a delete reaches a value that is being built from a key whose server has restarted', async (t) => {
      const servers = await Promise.all([Server.start(t, program), Server.start(t, program)]);
      const cache = await opener(t, { nodes: servers.map(({ url }) => url) })('marks:');
      // The ports decide where the keys are. About a quarter of the pairs have only their row on the first server.
      const ids = Array.from({ length: 40 }, (_, id) => id);
      let version = 'old';
      let reads = 0;
      let finish = (): void => {};
      const mayFinish = new Promise<void>((resolve) => {
        finish = resolve;
      });
      const page = (id: number): Promise<string> =>
        cache.getOrLoad(`page:${id}`, async () => {
          const row = await cache.getOrLoad(`row:${id}`, () => version);
          reads++;
          await mayFinish;
          return row;
        });
      const building = Promise.all(ids.map(page));
      await eventually(() => reads === ids.length, 'all loaders have read their rows', POLL);
      await servers[0].changeHistory();
      await connected(cache);
      version = 'new';
      await cache.deleteMany(ids.map((id) => `row:${id}`));
      finish();
      await building;
      await cache.settled();
      assert.deepEqual(new Set(await Promise.all(ids.map(page))), new Set(['new']));
    });

    test('the model passes with SENTINEL FAILOVER to a replica that lacks the last writes', async (t) => {
      const servers = await SentinelServers.start(program, 600_000);
      t.onTestFinished(() => servers.stop());
      const [primary, replica] = [servers.primary.server.port, servers.replica.server.port];
      const losing: LosingServers = {
        async beginLoss() {
          await synced(primary, replica);
          await call(replica, 'CONFIG', 'SET', 'masterauth', 'wrong');
          await call(replica, 'CLIENT', 'KILL', 'TYPE', 'master');
        },
        async changeHistory() {
          await eventually(() => succeeds(servers.failOver()), 'the failover begins', POLL);
          const haveMoved = async () => !(await call(primary, 'CLIENT', 'LIST')).includes('name=model');
          await eventually(haveMoved, 'the caches have left the old primary', POLL);
        },
      };
      const open = opener(t, { url: servers.url, connection: { clientName: 'model' } });
      await runHistoryModel(losing, [open, open], 'sentinel:', 1);
    });

    test('a second restart from the same snapshot brings nothing back either', async (t) => {
      const server = await Server.start(t, program);
      const cache = await opener(t, { url: server.url })('a:');
      await store(cache, 'key', 0);
      await server.beginLoss();
      for (const version of [1, 2]) {
        await server.changeHistory();
        await connected(cache);
        assert.equal(await cache.getOrLoad('key', () => version), version);
      }
    });

    test('the first replica of a server does not make its values stale', async (t) => {
      const [server, replica] = await Promise.all([Server.start(t, program), Server.start(t, program)]);
      const open = opener(t, { url: server.url });
      await store(await open('a:'), 'key', 'kept');
      await replica.follow(server);
      const cache = await open('a:');
      assert.equal(await cache.get('key'), 'kept');
      await store(cache, 'key', 'loaded again');
      assert.equal((await cache.peek('key'))?.value, 'kept');
    });

    test('a load lease that comes back stores nothing', async (t) => {
      const server = await Server.start(t, program);
      await killsMutants(['trustsOldLeases'], async (prefix) => {
        const cache = await opener(t, { url: server.url })(prefix);
        const { ticket } = await cache.getOrTicket('key');
        assert.ok(ticket);
        await server.beginLoss();
        await cache.delete('key');
        await server.changeHistory();
        await connected(cache);
        assert.equal(await ticket.set('old'), false);
        assert.equal(await cache.getOrLoad('key', () => 'new'), 'new');
      });
    });

    test('a grace period begins when any process first notices a promotion', async (t) => {
      await killsMutants(['forgetsWhenHistoriesBegan'], async (prefix) => {
        const [primary, replica] = await Promise.all([Server.start(t, program), Server.start(t, program)]);
        const before = await opener(t, { url: primary.url })(prefix);
        for (const key of ['first', 'second']) await store(before, key, 'old');
        await replica.follow(primary);
        await replica.promote();
        const open = opener(t, { url: replica.url });
        const early = await open(prefix);
        assert.equal(await early.getOrLoad('first', failing, { staleIfError: '1h' }), 'old');
        await replica.pass(600);
        await assert.rejects((await open(prefix)).getOrLoad('second', failing, { staleIfError: '500ms' }));

        // The record of the promotion affects only grace periods.
        const forget = "for _, key in ipairs(redis.call('KEYS', '*history:*')) do redis.call('DEL', key) end";
        await call(replica.port, 'EVAL', forget, 0);
        assert.equal(await (await open(prefix)).get('second'), undefined);
      });
    });

    test('near caches notice a new history while their connections stay open', async (t) => {
      t.onTestFinished(keepEverything());
      await killsMutants(['readsHistoryOnce'], async (prefix) => {
        const server = await Server.start(t, program);
        const caches = await Promise.all(
          ([{}, { near: { maxBytes: '1mb' } }] as const).map((options) =>
            opener(t, { url: server.url, ...options })(prefix),
          ),
        );
        await store(caches[0], 'key', 'old');
        await keep(caches[0], 'key');
        await eventually(() => caches[1].get('key').then(() => caches[1].stats().nearHits > 0));
        // As a replica, it could have missed any delete.
        const unreachable = await TcpProxy.start(server.port);
        t.onTestFinished(() => unreachable.stop());
        unreachable.hang();
        await call(server.port, 'REPLICAOF', '127.0.0.1', unreachable.port);
        await server.promote();
        for (const cache of caches)
          assert.ok(await becomesTrue(async () => (await cache.get('key')) === undefined, NOTICE));
      });
    });

    test('invalidations that reach the old primary after the promotion are repeated on the new one', async (t) => {
      await killsMutants(['repeatsNoInvalidations'], async (prefix) => {
        const [primary, replica] = await Promise.all([Server.start(t, program), Server.start(t, program)]);
        const address = await TcpProxy.start(primary.port);
        t.onTestFinished(() => address.stop());
        const late = await opener(t, { url: `redis://127.0.0.1:${address.port}` })(prefix);
        await late.deleteByTag('earlier');
        await late.set('session', 'kept', { tags: ['earlier'] });
        await replica.follow(primary);
        await replica.promote();
        const early = await opener(t, { url: replica.url })(prefix);
        const keys = ['deleted', 'expired', 'replaced', 'written', 'tagged', 'cleared:1'];
        for (const key of keys) await store(early, key, 'old', key === 'tagged' ? ['tag'] : []);
        await Promise.all([
          late.deleteMany(['deleted', 'set later']),
          late.expire('expired'),
          late.deleteByPrefix('cleared:'),
        ]);
        await Promise.all([
          late.set('replaced', 1),
          late.writeThrough('written', () => 1),
          late.deleteByTag('tag'),
        ]);
        await early.set('set later', 'kept');
        address.targetPort = replica.port;
        address.cut();
        const areGone = async () => (await early.getMany(keys)).every((value) => value === undefined);
        assert.ok(await becomesTrue(areGone, NOTICE));
        assert.deepEqual(await early.getMany(['session', 'set later']), ['kept', 'kept']);
      });
    });

    test('slow loads are stored behind a proxy that reports another replication ID than the scripts see', async (t) => {
      const server = await Server.start(t, program);
      const rewrite = (chunk: Buffer): string =>
        chunk.toString('latin1').replace(/(master_replid|run_id):\w{8}/g, '$1:12345678');
      const proxy = await TcpProxy.start(server.port, {
        relay: (client) => ({ onServerData: (chunk) => client.write(rewrite(chunk), 'latin1') }),
      });
      t.onTestFinished(() => proxy.stop());
      const cache = await opener(t, { url: `redis://127.0.0.1:${proxy.port}` })('a:');
      const slowly = () => server.pass(READING_MS).then(() => 'stored');
      for (let attempt = 0; attempt < 2; attempt++) {
        await cache.getOrLoad('key', slowly);
        await cache.settled();
      }
      assert.equal(await cache.get('key'), 'stored');
    });

    test('the limit on queries holds while the cache refills', async (t) => {
      const server = await Server.start(t, program);
      const groups = { default: { cap: 4, processes: 2, maxQueuedMs: 60_000 } };
      const open = opener(t, { url: server.url, groups, waitTimeout: '1m' });
      const caches = await Promise.all([open('a:'), open('a:')]);
      const keys = Array.from({ length: 100 }, (_, i) => `key:${i}`);
      for (const key of keys) await store(caches[0], key, 'old');
      await server.beginLoss();
      await server.changeHistory();
      await Promise.all(caches.map(connected));
      let [running, most, queries] = [0, 0, 0];
      const query = async (): Promise<string> => {
        most = Math.max(most, ++running);
        queries++;
        for (let turn = 0; turn < 10; turn++) await nextTurn();
        running--;
        return 'new';
      };
      const values = await Promise.all(
        caches.flatMap((cache) => keys.map((key) => cache.getOrLoad(key, query))),
      );
      assert.deepEqual([new Set(values), queries], [new Set(['new']), keys.length]);
      assert.ok(most <= 4, `${most} queries ran at once.`);
    });

    test('keepAfterFailover and a user without INFO keep their values', async (t) => {
      const server = await Server.start(t, program);
      const restrict = () =>
        call(server.port, 'ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '&*', '+@all', '-@dangerous');
      await store(await opener(t, { url: server.url })('a:'), 'key', 'old');
      await server.beginLoss();
      await server.changeHistory();
      await restrict();
      const codes: unknown[] = [];
      const onWarning = (warning: Error) => codes.push(Object(warning).code);
      process.on('warning', onWarning);
      t.onTestFinished(() => void process.off('warning', onWarning));
      forgetWarnings();
      const restricted = await opener(t, { url: server.url.replace('//', '//app:secret@') })('a:');
      assert.equal(await restricted.getOrLoad('key', () => 'new'), 'old');
      await store(restricted, 'other', 1);
      assert.equal(await restricted.get('other'), 1);
      assert.ok(codes.includes('NUTHATCH_FAILOVERS_UNSEEN'), codes.join());

      const options = { serializer: jsonSerializer, leaseMs: 1_000 } as const;
      for (const keepAfterFailover of [true, false]) {
        const engine = ownConnections().connect(
          server.port,
          { ...options, keepAfterFailover },
          silentListener,
        );
        t.onTestFinished(() => engine.close());
        await engine.ready();
        const { status } = await engine.read('a:key', 'look', 10_000, returnAnswer);
        assert.equal(status, keepAfterFailover ? 'hit' : 'stale');
      }
    });

    test(
      'both versions share their values, and loaders replace those of the first release after a restart',
      skipFor(missingRelease(RELEASES[0])),
      async (t) => {
        const { createCache } = await buildRelease(RELEASES[0]);
        const server = await Server.start(t, program);
        await killsMutants(['trustsValuesWithoutStamp'], async (prefix) => {
          const [old, cache] = await Promise.all(
            [createCache, undefined].map((create) => opener(t, { url: server.url }, create)(prefix)),
          );
          await store(cache, 'stamped', 1, ['tag']);
          await cache.set('marked', 2);
          assert.deepEqual(await old.getMany(['stamped', 'marked']), [1, 2]);
          assert.deepEqual([(await old.peek('stamped'))?.value, await old.increment('marked')], [1, 3]);
          await store(old, 'loaded', 'old');
          await old.set('session', 'kept');
          if (prefix === 'right:') assert.equal(await cache.getOrLoad('loaded', failing), 'old');
          await server.beginLoss();
          await server.changeHistory();
          await connected(cache);
          assert.equal(await cache.getOrLoad('loaded', () => 'new'), 'new');
          assert.equal(await cache.get('session'), 'kept');
        });
      },
    );
  });
}
