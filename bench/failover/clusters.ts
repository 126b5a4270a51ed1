/** The clusters of the benchmark. Each has three shards with one replica each, and a network namespace for each node. */
import { rmSync } from 'node:fs';
import type { ClusterStatus } from '#layers/server';
import { loopback } from '../../test/chaos/loopback.js';
import { type Net, Network, networkProblem } from '../../test/chaos/network.js';
import type { ChaosNode } from '../../test/chaos/nodes.js';
import { ask, nuthatch, type Product, redis } from '../../test/chaos/products.js';
import { RealCluster } from '../../test/chaos/real-cluster.js';
import { nuthatch as runNuthatch } from '../../test/harness/run-nuthatch.js';

const SHARDS = 3;
const NODES = 2 * SHARDS;

export interface BenchCluster {
  readonly product: Product;
  readonly network: Net;
  readonly real: RealCluster;
}

/** Nuthatch with a supervisor for each node. Without `leaseMs`, the cluster has the default write lease. */
export function supervisedNuthatch(leaseMs?: number): Product {
  const product = nuthatch('primary', true, ['--processes', '1']);
  return {
    ...product,
    form: async (all, shards) => {
      const { code, stderr } = await runNuthatch([
        ...['cluster', 'init', '--shards', String(shards), '--replicas', '1', '--password', product.password],
        ...(leaseMs === undefined ? [] : ['--write-lease', `${leaseMs}ms`]),
        ...all.map(({ host, port }) => `${host}:${port}`),
      ]);
      if (code !== 0) throw new Error(`nuthatch cluster init has failed: ${stderr}`);
    },
  };
}

/** Redis or Valkey, depending on `program`. */
export function rivalProduct(program: string, nodeTimeoutMs: number): Product {
  const product = redis({ program, nodeTimeoutMs });
  // By default, a primary waits for 5 s before a full sync. That would only lengthen the pauses between the rounds.
  return {
    ...product,
    command: (...args) => [...product.command(...args), '--repl-diskless-sync-delay', '0'],
  };
}

/** Starts a cluster, calls `use` once it is healthy, and removes it. Without root, it runs on the loopback interface. */
export async function withCluster<T>(
  product: Product,
  use: (cluster: BenchCluster) => Promise<T>,
): Promise<T> {
  const names = Array.from({ length: NODES }, (_, i) => `n${i + 1}`);
  const network = networkProblem() === undefined ? new Network(names) : await loopback(names);
  const real = new RealCluster({ product, network, nodes: NODES, shards: SHARDS, hasSmallDisks: false });
  const destroy = (): void => {
    real.destroy(true);
    // A node can outlive its supervisor for a moment, and write to its data directory meanwhile.
    rmSync(real.nodes.folder, { recursive: true, force: true, maxRetries: 10 });
  };
  process.once('exit', destroy);
  try {
    await real.form();
    const cluster = { product, network, real };
    await untilHealthy(cluster);
    return await use(cluster);
  } finally {
    process.off('exit', destroy);
    destroy();
  }
}

export async function untilHealthy({ real }: BenchCluster): Promise<void> {
  const problem = await real.problem(() => false);
  if (problem !== undefined) throw new Error(`The cluster has not recovered: ${problem}.`);
}

/** Returns the status of a Nuthatch node. */
export async function statusOf({ product }: BenchCluster, node: ChaosNode): Promise<ClusterStatus> {
  const reply = await ask(node, product.password, ['CLUSTER', 'STATUS']);
  if (typeof reply !== 'string') throw new Error(`${node.place.name} has not answered CLUSTER STATUS.`);
  return JSON.parse(reply) as ClusterStatus;
}
