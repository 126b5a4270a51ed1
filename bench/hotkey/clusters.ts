/** The two clusters of the bench: each has 2 shards with 2 replicas, on free ports of the loopback. */
import type { ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { eventually } from '../../test/harness/eventually.js';
import { AdminClient, type AdminReply } from '../load/admin-client.js';
import { findContender, startRedisCluster } from '../node/servers.js';
import { spawnPinned, stopChild } from '../processes.js';

export const SHAPE = { shards: 2, replicas: 2 } as const;
const NODES = SHAPE.shards * (1 + SHAPE.replicas);
const MAX_MEMORY_BYTES = 64 * 1024 ** 2;
const POLL_MS = 100;

export interface BenchCluster {
  /** "redis 7.0.15" */
  readonly server: string;
  readonly ports: readonly number[];
  stop(): Promise<unknown>;
}

/** The primary comes first. */
export interface Shard {
  readonly ports: readonly number[];
  owns(slot: number): boolean;
}

const program = fileURLToPath(new URL('../../../bin/nuthatch.mjs', import.meta.url));

/** As a user starts it. */
export async function startNuthatch(): Promise<BenchCluster & { readonly pid: number }> {
  const size = ['--shards', String(SHAPE.shards), '--replicas', String(SHAPE.replicas)];
  const memory = ['--max-memory', `${MAX_MEMORY_BYTES / 1024 ** 2}mb`];
  const child = spawnPinned(
    undefined,
    process.execPath,
    [program, 'up', '--no-dashboard', ...size, '--free-ports', ...memory],
    { stdio: ['ignore', 'pipe', 'inherit'] },
  );
  const first = await firstPort(child);
  const ports = Array.from({ length: NODES }, (_, i) => first + i);
  const found = findContender('nuthatch');
  return {
    server: `nuthatch ${typeof found === 'string' ? '' : found.version}`.trim(),
    ports,
    pid: child.pid as number,
    stop: () => stopChild(child),
  };
}

/** Returns how to install Redis if it is missing. */
export async function startRedis(): Promise<BenchCluster | string> {
  const redis = findContender('redis');
  if (typeof redis === 'string') return redis;
  const cluster = await startRedisCluster(
    redis,
    { core: undefined, maxMemoryBytes: MAX_MEMORY_BYTES },
    SHAPE,
  );
  return {
    server: `redis ${redis.version}`,
    ports: cluster.ports,
    stop: () => cluster.stop(),
  };
}

/** Waits until every shard has all its replicas. */
export async function shardsOf({ ports }: BenchCluster): Promise<Shard[]> {
  const client = await AdminClient.connect(ports[0] as number);
  try {
    let shards: Shard[] = [];
    const isComplete = async (): Promise<boolean> => {
      shards = readShards(await client.call('CLUSTER', 'SLOTS'));
      return (
        shards.length === SHAPE.shards && shards.every(({ ports }) => ports.length === 1 + SHAPE.replicas)
      );
    };
    await eventually(isComplete, `every shard has ${SHAPE.replicas} replicas`, { intervalMs: POLL_MS });
    return shards;
  } finally {
    client.close();
  }
}

/** A reply of CLUSTER SLOTS: `[first, last, [host, port, ...] of the primary, ... of replicas]` for each range. */
function readShards(reply: AdminReply): Shard[] {
  const shards = new Map<number, { ports: number[]; ranges: [first: number, last: number][] }>();
  for (const [first, last, ...nodes] of reply as [number, number, ...[string, number][]][]) {
    const ports = nodes.map(([, port]) => port);
    const shard = shards.get(ports[0] as number) ?? { ports, ranges: [] };
    shard.ranges.push([first, last]);
    shards.set(ports[0] as number, shard);
  }
  return [...shards.values()].map(({ ports, ranges }) => ({
    ports,
    owns: (slot) => ranges.some(([first, last]) => first <= slot && slot <= last),
  }));
}

/** Which ports are free, `nuthatch up` finds out itself. */
function firstPort(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    let text = '';
    child.stdout?.setEncoding('utf8').on('data', (chunk: string) => {
      text = `${text}${chunk}`.slice(-10_000);
      const port = /is a cluster of .* on ports (\d+)/.exec(text)?.[1];
      if (port !== undefined) resolve(Number(port));
    });
    child.once('exit', (code) => reject(new Error(`nuthatch up has ended with ${code}: ${text}`)));
  });
}
