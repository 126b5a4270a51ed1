/** Sends traffic through the client library to a cluster without faults, and counts what should not happen. */
import { createCache } from 'nuthatch';
import { sleep } from '../processes.js';
import { type BenchCluster, statusOf } from './clusters.js';

const KEYS = 100_000;
const VALUE = 'x'.repeat(200);
const BURST_MS = 10;
/** If this many calls are in flight, the machine cannot keep up with the rate, and further calls are left out. */
const MAX_IN_FLIGHT = 5_000;

export interface Soaked {
  readonly calls: number;
  readonly failedCalls: number;
  /** New epochs of all shards. This also counts a primary that lost its write lease but stayed primary. */
  readonly failovers: number;
  readonly elections: number;
}

/** Of every ten calls, seven are reads, two are writes and one is a delete. */
export async function soak(cluster: BenchCluster, minutes: number, rate: number): Promise<Soaked> {
  const [{ host, port }] = cluster.real.nodes.all;
  let calls = 0;
  let inFlight = 0;
  const cache = createCache({ url: `redis://:${cluster.product.password}@${host}:${port}`, near: false });
  await cache.ready();
  const call = (key: string, kind: number): Promise<unknown> => {
    if (kind < 7) return cache.get(key);
    return kind < 9 ? cache.set(key, VALUE, { ttl: '1h' }) : cache.delete(key);
  };
  const before = await countersOf(cluster);
  const sinceMs = performance.now();
  for (let due = 0, ms = 0; ms < minutes * 60_000; ms = performance.now() - sinceMs) {
    for (; due < (ms * rate) / 1000; due++) {
      if (inFlight >= MAX_IN_FLIGHT) continue;
      inFlight++;
      void call(`key${Math.floor(Math.random() * KEYS)}`, calls++ % 10)
        // The library counts the failures, including those of reads, which do not reject.
        .catch(() => {})
        .finally(() => inFlight--);
    }
    await sleep(BURST_MS);
  }
  const failedCalls = cache.stats().cacheErrors;
  await cache.close();
  const after = await countersOf(cluster);
  return { calls, failedCalls, failovers: after.epochs - before.epochs, elections: after.term - before.term };
}

/** Returns the sum of the epochs of all shards, and the newest term. */
async function countersOf(cluster: BenchCluster): Promise<{ epochs: number; term: number }> {
  const states = await Promise.all(cluster.real.nodes.all.map((node) => statusOf(cluster, node)));
  const epochs = new Map<number, number>();
  for (const { copy } of states) {
    if (copy !== undefined) epochs.set(copy.shard, Math.max(copy.epoch, epochs.get(copy.shard) ?? 0));
  }
  return {
    epochs: [...epochs.values()].reduce((sum, epoch) => sum + epoch, 0),
    term: Math.max(...states.map(({ term }) => term)),
  };
}
