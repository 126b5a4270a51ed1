/** A cluster of three shards in this process, whose third shard a test removes and adds again. */
import assert from 'node:assert/strict';
import type { TestContext } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { moveDefaults } from '#layers/cluster';
import { startTestCluster, type TestCluster, type TestNode } from '#layers/testing';
import { MoveHost } from '#src/server/cluster/move/move-host.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { Loops } from '../harness/loops.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';

const BATCH_KEYS = 250;
/** This is longer than any test may run, so a busy machine cannot reach it. */
const NEVER_MS = 3_600_000;
const PATIENTLY = { intervalMs: 100, timeoutMs: NEVER_MS };

export class MovingCluster {
  readonly loops = new Loops();
  readonly #caches: Cache[] = [];
  #cluster!: TestCluster;
  #onPause: (() => void) | undefined;

  static async start(t: TestContext): Promise<MovingCluster> {
    MoveHost.options = { ...moveDefaults, newShardMs: 0, uncheckedFanOutMs: NEVER_MS };
    const moving = new MovingCluster();
    const info = (message: string): void => {
      if (message.includes('Pausing writes')) moving.#onPause?.();
    };
    const node = { log: { debug() {}, info, warn() {}, error() {} } };
    moving.#cluster = await startTestCluster({ shards: 3, writeLeaseMs: LONG_WRITE_LEASE_MS, node });
    t.onTestFinished(async () => {
      MoveHost.options = moveDefaults;
      moving.loops.stop();
      for (const cache of moving.#caches) await cache.close();
      await moving.#cluster.stop();
    });
    return moving;
  }

  /** The deadlines are long, so that a busy machine causes no misses. */
  async connect(near: NonNullable<CacheOptions['near']> = false): Promise<Cache> {
    const nodes = this.#cluster.urls;
    const cache = createCache({ nodes, near, ttl: '1h', deadline: NEVER_MS, invalidationDeadline: NEVER_MS });
    this.#caches.push(cache);
    await eventually(() => succeeds(cache.ready()));
    return cache;
  }

  async primaryOf(shard: number): Promise<TestNode> {
    for (const node of this.#cluster.nodes) {
      const { copy } = await node.control.status();
      if (copy?.role === 'primary' && copy.shard === shard) return node;
    }
    return assert.fail(`Shard ${shard} has no primary.`);
  }

  /** Removes the third shard. The primary of `killedShard` is killed in the first pause, and restarted after the move. */
  async shrink(killedShard?: number): Promise<void> {
    await this.#ready();
    const victim = killedShard === undefined ? undefined : await this.primaryOf(killedShard);
    const paused = new Promise<void>((resolve) => {
      this.#onPause = resolve;
    });
    const { control } = await this.primaryOf(2);
    const isRemoved = async (): Promise<boolean> => {
      const { shards, isResizing } = await control.status();
      // The request fails if a busy machine has just caused an election.
      if (shards.includes(3) && !isResizing) await control.removeShards([3]);
      return !shards.includes(3);
    };
    await Promise.all([
      eventually(isRemoved, 'the shard is removed', PATIENTLY),
      paused.then(() => victim?.kill()),
    ]);
    await victim?.start();
    await this.loops.check();
  }

  async grow(): Promise<void> {
    await this.#ready();
    const { control } = await this.primaryOf(2);
    const isAdded = async (): Promise<boolean> => {
      const { shards, isResizing } = await control.status();
      if (isResizing) return false;
      if (shards.length < 3) await control.addShards(1);
      return shards.length >= 3;
    };
    await eventually(isAdded, 'the shard is added', PATIENTLY);
    await this.#ready();
    await this.loops.check();
  }

  #ready(): Promise<void> {
    return eventually(() => succeeds(this.#cluster.ready()), 'the cluster is ready', PATIENTLY);
  }
}

/** Calls `use` with the numbers below `count`, a batch at a time. */
export async function forIds(count: number, use: (id: number) => Promise<unknown>): Promise<void> {
  for (let first = 0; first < count; first += BATCH_KEYS)
    await Promise.all(Array.from({ length: Math.min(BATCH_KEYS, count - first) }, (_, i) => use(first + i)));
}
