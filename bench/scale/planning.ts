/** Measures the CPU time of planning: one run of the failover planner, and the plan for one more shard. */
import { choosePrimaries } from '#layers/cluster';
import { applyChange, type NodeId, nextShardId, pendingMoves, type Topology } from '#layers/topology';
import { Planner } from '#src/cluster/failover/failover-planner.js';
import { type ClusterHealth, planDefaults } from '#src/cluster/failover/planner-inputs.js';
import { median } from '../statistics.js';
import { accepted, nodeOf } from './clusters.js';

/** Each round repeats the work for at least this much CPU time. */
const ROUND_MS = 50;

/** Medians of the CPU time, in ms. */
export interface PlanningTimes {
  /** The failover planner, when all nodes are alive. */
  readonly healthyMs: number;
  /** The failover planner, when a machine has just failed. */
  readonly failoverMs: number;
  /** Choosing the primary and the slots of a shard on a new machine, and deriving its moves. */
  readonly newShardMs: number;
}

export function measurePlanning(topology: Topology, rounds: number): PlanningTimes {
  const { nodes } = topology;
  const plan = (health: ClusterHealth) => () => new Planner(topology, health, planDefaults).plan();
  const failed = nodes.filter(({ host }) => host === nodes[0].host).map(({ node }) => node);
  const newMachine = [0, 1].map((process) => nodeOf(nodes.length + process, nodes.length, process));
  const grown = { ...topology, nodes: [...nodes, ...newMachine] };
  return {
    healthyMs: medianCpuMs(plan(healthOf(topology, [])), rounds),
    failoverMs: medianCpuMs(plan(healthOf(topology, failed)), rounds),
    newShardMs: medianCpuMs(() => planNewShard(grown), rounds),
  };
}

function planNewShard(topology: Topology): unknown {
  const primaries = accepted(choosePrimaries(topology, 1, () => true));
  const firstId = nextShardId(topology);
  return pendingMoves(
    accepted(applyChange(topology, { kind: 'add-shards', firstId, primaries, copiesKeys: true, reason: '' })),
  );
}

function healthOf({ nodes }: Topology, dead: readonly NodeId[]): ClusterHealth {
  const alive = new Map(nodes.filter(({ node }) => !dead.includes(node)).map((node) => [node.node, node]));
  return {
    hasExpired: ({ primary }) => !alive.has(primary?.node ?? ''),
    hasPrimary: ({ primary }) => alive.has(primary?.node ?? ''),
    lostForMs: () => 0,
    stateOf: ({ node }) => (alive.has(node) ? 'alive' : 'dead'),
    aliveAs: (node) => alive.get(node),
    alive: () => [...alive.keys()],
    goneForMs: () => 0,
    isReplaced: () => false,
    votersForMs: () => planDefaults.replaceVoterAfterMs,
    unchangedForMs: () => planDefaults.replaceVoterAfterMs,
  };
}

/** The first round only warms up. CPU time depends much less on other processes than elapsed time does. */
function medianCpuMs(work: () => unknown, rounds: number): number {
  const times = Array.from({ length: rounds + 1 }, () => {
    const startMs = cpuMs();
    let runs = 0;
    for (let batch = 1; cpuMs() - startMs < ROUND_MS; batch *= 2) {
      for (let i = 0; i < batch; i++) work();
      runs += batch;
    }
    return (cpuMs() - startMs) / runs;
  });
  return median(times.slice(1));
}

function cpuMs(): number {
  const { system, user } = process.cpuUsage();
  return (system + user) / 1_000;
}
