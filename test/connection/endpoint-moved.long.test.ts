/**
 * A managed Redis service fails over without closing connections: its endpoint then leads to the new primary, and the
 * old primary continues as a replica.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'vitest';
import { createCache } from '#layers/client';
import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { eventually } from '../harness/eventually.js';
import { missingRedis, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';

const DEADLINE_MS = 10_000;

/** Two servers, the second a replica of the first, and an endpoint, whose new connections lead to the primary. */
class ManagedRedis {
  readonly endpoint: TcpProxy;
  readonly #folder: string;
  readonly #servers: readonly TestServer[];
  readonly #admins: readonly Connection[];

  private constructor(
    endpoint: TcpProxy,
    folder: string,
    servers: readonly TestServer[],
    admins: readonly Connection[],
  ) {
    this.#folder = folder;
    this.endpoint = endpoint;
    this.#servers = servers;
    this.#admins = admins;
  }

  static async start(): Promise<ManagedRedis> {
    // A primary writes a snapshot for a new replica.
    const folder = mkdtempSync(join(tmpdir(), 'nuthatch-'));
    const start = (name: string) =>
      startRedis(['--dir', folder, '--dbfilename', name, '--repl-diskless-sync-delay', '0']);
    const servers = (await Promise.all([start('first.rdb'), start('second.rdb')])) as TestServer[];
    const admins = servers.map(({ port }) => new Connection({ port, deadlineMs: DEADLINE_MS }));
    const redis = new ManagedRedis(await TcpProxy.start(servers[0].port), folder, servers, admins);
    await Promise.all(admins.map((admin) => admin.ready()));
    await redis.#follow(1, 0);
    return redis;
  }

  /** The second server becomes the primary; the endpoint says so only when `move` is called. */
  async failOver(): Promise<void> {
    // The replica has acknowledged this write, and with it all earlier ones.
    await this.#admins[0].call(['SET', 'last', '']);
    while ((await this.#admins[0].call(['WAIT', 1, 1_000])) !== 1);
    await this.#admins[1].call(['REPLICAOF', 'NO', 'ONE']);
    await this.#follow(0, 1);
  }

  move(): void {
    this.endpoint.targetPort = this.#servers[1].port;
  }

  /** The number of connections with this name to one of the servers. */
  async clients(server: number, name: string): Promise<number> {
    const list = await this.#admins[server].call(['CLIENT', 'LIST'], { decode: utf8Text });
    return JSON.stringify(list).split(` name=${name} `).length - 1;
  }

  async stop(): Promise<void> {
    for (const admin of this.#admins) admin.close();
    await this.endpoint.stop();
    await Promise.all(this.#servers.map((server) => server.stop()));
    rmSync(this.#folder, { recursive: true });
  }

  /** Resolves when the replica has all data of the primary. */
  async #follow(replica: number, primary: number): Promise<void> {
    await this.#admins[replica].call(['REPLICAOF', '127.0.0.1', this.#servers[primary].port]);
    const info = { decode: utf8Text };
    const isUp = async (): Promise<boolean> =>
      /master_link_status:up/.test(
        JSON.stringify(await this.#admins[replica].call(['INFO', 'replication'], info)),
      );
    while (!(await isUp())) await sleep(10);
  }
}

for (const count of [1, 2]) {
  test(
    `after a failover, a cache over ${count} such endpoints reaches the new primary with its first delete`,
    skipFor(missingRedis()),
    async (t) => {
      const all = await Promise.all(Array.from({ length: count }, () => ManagedRedis.start()));
      const urls = all.map(({ endpoint }) => `redis://127.0.0.1:${endpoint.port}`);
      const where = count === 1 ? { url: urls[0] } : { nodes: urls };
      const options = { ...where, deadline: DEADLINE_MS, invalidationDeadline: 60_000 } as const;
      const near = { maxBytes: '1mb' } as const;
      const cache = createCache({ ...options, near, connection: { clientName: 'old' } });
      const keys = Array.from({ length: 20 }, (_, i) => `price:${i}`);
      t.onTestFinished(async () => {
        cache.close();
        await Promise.all(all.map((each) => each.stop()));
      });
      await cache.ready();
      // Each server has some of the keys, so the cache is connected to all of them.
      for (const key of keys) await cache.getOrLoad(key, () => 1);
      for (const each of all) {
        await each.failOver();
        each.move();
      }
      const fresh = createCache(options);
      t.onTestFinished(() => fresh.close());
      await fresh.ready();
      await Promise.all(keys.map((key) => cache.delete(key)));
      assert.deepEqual(
        await fresh.getMany(keys),
        keys.map(() => undefined),
      );
      await Promise.all(keys.map((key) => cache.set(key, 2)));
      assert.deepEqual(
        await fresh.getMany(keys),
        keys.map(() => 2),
      );
      // Connections that write nothing have moved as well.
      for (const each of all) while ((await each.clients(0, 'old')) > 0) await sleep(10);
    },
  );
}

test(
  'while the endpoint leads to the old primary, its values stand in for a failing loader, and the cache opens few connections',
  skipFor(missingRedis()),
  async (t) => {
    const redis = await ManagedRedis.start();
    const url = `redis://127.0.0.1:${redis.endpoint.port}`;
    const cache = createCache({ url, deadline: DEADLINE_MS, invalidationDeadline: 60_000 });
    t.onTestFinished(async () => {
      cache.close();
      await redis.stop();
    });
    await cache.ready();
    await cache.set('kept', 1);
    await cache.set('gone', 1);
    await redis.failOver();
    const before = redis.endpoint.connections;
    const deleted = cache.delete('gone');
    const fail = () => Promise.reject(new Error('The database is down.'));
    await eventually(async () => (await cache.get('kept')) === undefined, 'the demotion is noticed');
    const startMs = performance.now();
    let hits = 0;
    while (hits < 100) {
      assert.equal(await cache.getOrLoad('kept', () => 2), 2);
      // While the cache reconnects, it has no value to fall back to.
      if ((await cache.getOrLoad('kept', fail).catch(() => 0)) === 1) hits++;
      await sleep(10);
    }
    const seconds = (performance.now() - startMs) / 1_000;
    const made = redis.endpoint.connections - before;
    // Each attempt opens three connections: for values, to detect the kind of server, and for events.
    // Two more per second look for the primary.
    assert.ok(made <= 3 * (4 + seconds) + 2 * (1 + seconds), `${made} connections in ${seconds} s`);
    redis.move();
    await deleted;
    assert.equal(await cache.get('gone'), undefined);
    assert.equal(await cache.get('kept'), 1);
  },
);

test(
  'a cache that only reads also moves to the new primary, and shares its loads again',
  skipFor(missingRedis()),
  async (t) => {
    const redis = await ManagedRedis.start();
    const options = { url: `redis://127.0.0.1:${redis.endpoint.port}`, deadline: DEADLINE_MS } as const;
    const cache = createCache(options);
    t.onTestFinished(async () => {
      await cache.close();
      await redis.stop();
    });
    await cache.ready();
    await redis.failOver();
    redis.move();
    const fresh = createCache(options);
    t.onTestFinished(() => fresh.close());
    await fresh.ready();
    for (let i = 0; (await fresh.get(`${i - 1}`)) === undefined; i++) {
      assert.equal(await cache.getOrLoad(`${i}`, () => i), i);
      await sleep(10);
    }
  },
);
