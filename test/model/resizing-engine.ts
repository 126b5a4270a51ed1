/** A Nuthatch cluster for the model test, which alternates between two and three shards. */
import assert from 'node:assert/strict';
import { moveDefaults } from '#layers/cluster';
import type { ClusterStatus } from '#layers/server';
import { startTestCluster } from '#layers/testing';
import { MoveHost } from '#src/server/cluster/move/move-host.js';
import { becomesTrue, eventually, succeeds } from '../harness/eventually.js';
import { CLUSTER_NODES, callAll, type ModelEngine, nuthatchEngine } from './engines.js';

const MOST_SHARDS = 3;

/** What the source logs when it pauses its writes, and when it resumes them. Polling would miss these moments. */
const MOMENTS = { paused: 'Releasing the write lease', resumed: 'now holds the write lease' };

export interface Resize {
  readonly copy: boolean;
  /** Which shard to remove, if there are three. The id of the newest shard is used again afterwards. */
  readonly removes: 'oldest' | 'newest';
}

export interface Resizer {
  /** Adds or removes a shard. Resolves to the version of the topology when all slots have moved. */
  resize(how: Resize): Promise<number>;
  /** Hands a shard over to its replica, if it has one. Resolves to the version of the topology afterwards. */
  handOver(): Promise<number>;
  /** Resolves when the source of a move next reaches this moment. */
  next(moment: keyof typeof MOMENTS): Promise<void>;
}

export async function resizingEngine(replicas: number): Promise<ModelEngine> {
  // Only released libraries need these waits.
  MoveHost.options = { ...moveDefaults, newShardMs: 0, coldStepMs: 0, drainedShardMs: 0 };
  const waiting = new Map<() => void, string>();
  const next: Resizer['next'] = (moment) => new Promise((resolve) => waiting.set(resolve, MOMENTS[moment]));
  const onLog = (message: string): void => {
    for (const [resolve, text] of waiting) if (message.includes(text) && waiting.delete(resolve)) resolve();
  };
  const cluster = await startTestCluster({
    ...CLUSTER_NODES,
    node: { ...CLUSTER_NODES.node, log: { debug: onLog, info: onLog, warn() {}, error() {} } },
    shards: MOST_SHARDS,
    replicas,
  });
  let handOvers = 0;
  const statuses = (): Promise<ClusterStatus[]> =>
    Promise.all(cluster.nodes.map(({ control }) => control.status()));

  async function resize({ copy, removes }: Resize): Promise<number> {
    const [{ control }] = cluster.nodes;
    const { shards } = await control.status();
    const isAdding = shards.length < MOST_SHARDS;
    const id = shards[removes === 'oldest' ? 0 : shards.length - 1];
    let refusal: string | undefined;
    const isComplete = async (): Promise<boolean> => {
      const all = await statuses();
      if (all.some(({ isResizing }) => isResizing)) return false;
      const changed = all.filter((status) => status.shards.length !== shards.length);
      // The request is repeated, because it fails if a busy machine has just caused an election.
      if (changed.length === 0)
        refusal = await (isAdding ? control.addShards(1, { copy }) : control.removeShards([id], { copy }));
      return changed.length === all.length;
    };
    assert.ok(await becomesTrue(isComplete, { intervalMs: 50 }), refusal ?? 'the resize has not finished');
    return versionWhenReady();
  }

  async function handOver(): Promise<number> {
    const all = await statuses();
    const primaries = cluster.nodes.filter((_, i) => all[i].copy?.role === 'primary');
    // A refusal changes nothing.
    await primaries[handOvers++ % primaries.length].control.handOver();
    return versionWhenReady();
  }

  async function versionWhenReady(): Promise<number> {
    await cluster.ready();
    return Math.max(...(await statuses()).map(({ version }) => version));
  }

  async function flush(): Promise<void> {
    await callAll(portsOf((await statuses()).filter(({ copy }) => copy?.role === 'primary')), 'FLUSHALL');
  }

  // On a busy machine, a primary may briefly refuse writes because its replica lags behind.
  const reset = (): Promise<void> =>
    eventually(() => succeeds(flush()), 'the cluster is flushed', { intervalMs: 50 });

  try {
    // The first move shows that the nodes still log the messages of MOMENTS.
    void Promise.all([next('paused'), next('resumed')]);
    await resize({ copy: true, removes: 'newest' });
    assert.deepEqual([...waiting.values()], [], 'the nodes no longer log these messages');
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  return {
    ...nuthatchEngine(portsOf(cluster.nodes), () => cluster.stop()),
    reset,
    resizer: { resize, handOver, next },
  };
}

function portsOf(nodes: readonly { readonly address: string }[]): number[] {
  return nodes.map(({ address }) => Number(address.split(':')[1]));
}
