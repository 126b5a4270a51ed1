/**
 * A cache in one region invalidates that of another, 80 ms away, whose database is a replica that is a second late. The
 * way between the regions is cut for a while, and meanwhile the other region loses the primary of its cache.
 *
 *   writer --> database --------- 1 s -------> replica <-- loads
 *      '-----> its cache --- 40 ms, cut ---> the cache <-- readers
 *
 * A read is old if its value was replaced longer ago than a region may lag. There are none before the cut, nor once the
 * region is back. The cut takes 15 s, or NUTHATCH_CUT_SECONDS.
 */

import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as passes } from 'node:timers/promises';
import { test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { type RunningNode, startNode } from '#layers/server';
import { startTestCluster } from '#layers/testing';
import { skipFor } from '../harness/skip.js';
import { type Relay, TcpProxy } from '../harness/tcp-proxy.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';

const CUT_MS = 1_000 * Number(process.env['NUTHATCH_CUT_SECONDS'] ?? 15);
const NORMAL_MS = 4_000;
const REPLICA_LAG_MS = 1_000;
const DATABASE_LAG_MS = 2_000;
/** As docs/guide/regions.md states it for keys that change again and again. */
const WINDOW_MS = 2 * DATABASE_LAG_MS;
/** A connection that got no answer is given up after 2 s, and the next one begins within 2 s. */
const RECONNECTED_MS = 4_000;
const KEYS = Array.from({ length: 300 }, (_, i) => `row:${i}`);
const READERS = 4;

const DIRECT = '127.0.0.1';
const ANNOUNCED = '127.0.0.2';
const silent = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

/** The name that clients in the other region send with HELLO. */
const FAR_NAME = 'other-region';
const ONE_WAY_MS = 40;

/**
 * The network between the regions. It delays the connections of clients named `FAR_NAME`, and leaves all others alone.
 * While it is cut, bytes wait, as they do when TCP retransmits lost packets.
 */
class RegionLink {
  readonly #held: (() => void)[] = [];
  #isCut = false;

  readonly relay: Relay = (client, server) => {
    let isFar: boolean | undefined;
    const forward = (to: Socket, chunk: Buffer) => (isFar ? this.#send(to, chunk) : to.write(chunk));
    return {
      onClientData(chunk) {
        isFar ??= chunk.includes(FAR_NAME);
        forward(server, chunk);
      },
      onServerData: (chunk) => forward(client, chunk),
    };
  };

  cut(): void {
    this.#isCut = true;
  }

  heal(): void {
    this.#isCut = false;
    for (const send of this.#held.splice(0)) send();
  }

  #send(to: Socket, chunk: Buffer): void {
    if (this.#isCut) this.#held.push(() => this.#send(to, chunk));
    // Timers of the same length fire in order.
    else setTimeout(() => !to.destroyed && to.write(chunk), ONE_WAY_MS);
  }
}

/** A cluster of one shard, whose nodes announce the addresses of proxies. */
class FarCluster {
  readonly nodes: RunningNode[] = [];
  readonly #link = new RegionLink();
  readonly #proxies: TcpProxy[] = [];
  #folder = '';

  async start(): Promise<void> {
    this.#folder = await mkdtemp(join(tmpdir(), 'nuthatch-regions-'));
    for (const name of ['a', 'b', 'witness']) {
      const node = await startNode({
        host: DIRECT,
        port: 0,
        maxMemoryBytes: 2 ** 25,
        log: silent,
        cluster: {
          busPort: 0,
          announceHost: ANNOUNCED,
          dataFolder: join(this.#folder, name),
          isWitness: name === 'witness',
          join: this.nodes.map(({ cluster }) => `${DIRECT}:${cluster?.busPort}`),
        },
      });
      this.nodes.push(node);
      for (const port of [node.port, node.cluster?.busPort ?? 0])
        this.#proxies.push(await TcpProxy.start(port, { host: ANNOUNCED, port, relay: this.#link.relay }));
    }
    const addresses = this.nodes.map(({ port }) => `${ANNOUNCED}:${port}`);
    const problems: (string | undefined)[] = [];
    // One of them is the right one to ask.
    for (const { cluster } of this.nodes)
      problems.push(await cluster?.begin({ shards: 1, replicas: 1, addresses }));
    assert.ok(problems.includes(undefined), problems.join('\n'));
  }

  get urls(): string[] {
    return this.nodes.map(({ port }) => `redis://${ANNOUNCED}:${port}`);
  }

  /** Like a crash. */
  async killPrimary(): Promise<void> {
    const [first] = this.nodes;
    const address = first?.cluster?.primaryOf('k');
    await this.nodes.find(({ port }) => address === `${ANNOUNCED}:${port}`)?.stop();
  }

  cut(): void {
    this.#link.cut();
  }

  heal(): void {
    this.#link.heal();
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
    await Promise.all(this.#proxies.map((proxy) => proxy.stop()));
    await rm(this.#folder, { recursive: true, force: true });
  }
}

/** A row of the database is the time of its last write. */
class Database {
  readonly #writes = new Map<string, number[]>();
  #cutMs = Number.POSITIVE_INFINITY;
  #healedMs = Number.POSITIVE_INFINITY;

  write(key: string): void {
    const writes = this.#writes.get(key) ?? [];
    this.#writes.set(key, writes);
    writes.push(performance.now());
  }

  cut(): void {
    this.#cutMs = performance.now();
  }

  heal(): void {
    this.#healedMs = performance.now();
  }

  /** What the replica has. While it is cut off, and until it has caught up, it learns nothing. */
  replicated(key: string): number {
    const nowMs = performance.now();
    const isBehind = nowMs >= this.#cutMs && nowMs < this.#healedMs + REPLICA_LAG_MS;
    return this.newest(key, (isBehind ? this.#cutMs : nowMs) - REPLICA_LAG_MS);
  }

  newest(key: string, untilMs = Number.POSITIVE_INFINITY): number {
    return this.#writes.get(key)?.findLast((atMs) => atMs <= untilMs) ?? 0;
  }

  /** Infinity: the row is the newest. */
  replacedMs(key: string, row: number): number {
    return this.#writes.get(key)?.find((atMs) => atMs > row) ?? Number.POSITIVE_INFINITY;
  }
}

interface OldRead {
  readonly atMs: number;
  /** Since the value was replaced. */
  readonly ageMs: number;
}

class Scene {
  readonly database = new Database();
  readonly old: OldRead[] = [];
  reads = 0;
  writes = 0;
  /** The longest time for which this process was not at work on its events. */
  pauseMs = 0;
  #isOver = false;

  async write(cache: Cache): Promise<void> {
    for (; !this.#isOver; this.writes++) {
      const key = drawn();
      this.database.write(key);
      await cache.delete(key);
      await passes(5);
    }
  }

  async read(cache: Cache): Promise<void> {
    for (; !this.#isOver; this.reads++) {
      const key = drawn();
      const atMs = performance.now();
      const row = await cache.getOrLoad(key, () => this.database.replicated(key));
      const ageMs = atMs - this.database.replacedMs(key, row);
      if (ageMs > 0) this.old.push({ atMs, ageMs });
      await passes(2);
    }
  }

  async meter(): Promise<void> {
    for (let lastMs = performance.now(); !this.#isOver; lastMs = performance.now()) {
      await passes(5);
      this.pauseMs = Math.max(this.pauseMs, performance.now() - lastMs - 5);
    }
  }

  end(): void {
    this.#isOver = true;
  }

  /** The age of the oldest value that was read in this time. */
  oldestMs(fromMs: number, toMs: number): number {
    const meant = this.old.filter(({ atMs }) => atMs >= fromMs && atMs < toMs);
    return Math.max(0, ...meant.map(({ ageMs }) => ageMs));
  }
}

function drawn(): string {
  return KEYS[Math.floor(Math.random() * KEYS.length)] as string;
}

const skip = process.platform !== 'linux' && 'only Linux has the address 127.0.0.2 without configuration';

test('after a cut, a region has no value that is older than stated', skipFor(skip), async () => {
  const nearCluster = await startTestCluster({ shards: 2, replicas: 0, writeLeaseMs: LONG_WRITE_LEASE_MS });
  const farCluster = new FarCluster();
  const caches: Cache[] = [];
  const cacheOf = async (options: Parameters<typeof createCache>[0]): Promise<Cache> => {
    const cache = createCache(options);
    caches.push(cache);
    await cache.ready();
    return cache;
  };
  const scene = new Scene();
  const { database } = scene;
  try {
    await farCluster.start();
    const shared = { prefix: 'shop:', ttl: '1h', earlyRefresh: false } as const;
    const far = await cacheOf({ ...shared, nodes: farCluster.urls });
    const url = farCluster.urls[0] as string;
    const region = { url, connection: { clientName: FAR_NAME }, databaseLag: DATABASE_LAG_MS };
    const near = await cacheOf({ ...shared, nodes: nearCluster.urls, alsoInvalidate: [region] });
    const lost: unknown[] = [];
    near.on('invalidationsLost', (event) => lost.push(event));
    for (const key of KEYS) database.write(key);
    await passes(REPLICA_LAG_MS);

    const startMs = performance.now();
    const work = [scene.write(near), scene.meter()];
    for (let i = 0; i < READERS; i++) work.push(scene.read(far));
    await passes(NORMAL_MS);
    const cutMs = performance.now();
    const writesBefore = scene.writes;
    farCluster.cut();
    database.cut();
    await passes(CUT_MS / 2);
    await farCluster.killPrimary();
    await passes(CUT_MS / 2);
    const pending = near.stats().regions[url];
    const writesInCut = scene.writes - writesBefore;
    const healedMs = performance.now();
    farCluster.heal();
    database.heal();
    await passes(RECONNECTED_MS + WINDOW_MS + NORMAL_MS);
    const endMs = performance.now();
    scene.end();
    await Promise.all(work);

    const windowMs = WINDOW_MS + scene.pauseMs;
    const backMs = healedMs + RECONNECTED_MS + windowMs;
    const tooOld = scene.old.filter(({ atMs, ageMs }) => atMs >= healedMs && ageMs > windowMs);
    const lastMs = Math.max(healedMs, ...tooOld.map(({ atMs }) => atMs)) - healedMs;
    const ages = [
      scene.oldestMs(startMs, cutMs),
      scene.oldestMs(cutMs, healedMs),
      scene.oldestMs(backMs, endMs),
    ];
    const [before, during, after] = ages.map(Math.round);
    console.log(`${scene.reads} reads, ${scene.writes} writes, ${writesInCut} of them during the cut`);
    console.log(`oldest value before the cut ${before} ms, during ${during} ms, after it ${after} ms`);
    console.log(
      `${pending?.pendingInvalidations} invalidations were pending for ${pending?.oldestPendingMs} ms`,
    );
    console.log(
      `a value older than ${Math.round(windowMs)} ms was last read ${Math.round(lastMs)} ms after the cut`,
    );

    assert.ok(
      before <= windowMs && after <= windowMs,
      `${before} and ${after} ms are more than ${windowMs} ms`,
    );
    assert.ok(during > windowMs, 'the cut was one');
    assert.ok(writesInCut > writesBefore, 'nobody waits for the other region');
    assert.ok(pending !== undefined && pending.pendingInvalidations > KEYS.length / 2);
    await near.settled();
    for (const key of KEYS) {
      const row = await far.getOrLoad(key, () => database.replicated(key));
      assert.equal(row, database.newest(key), key);
    }
    await near.close();
    assert.deepEqual(lost, []);
  } finally {
    scene.end();
    for (const cache of caches) await cache.close();
    await farCluster.stop();
    await nearCluster.stop();
  }
});
