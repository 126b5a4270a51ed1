/**
 * `nuthatch cluster failover SHARD`: hands a shard over to a replica, so that a node can be stopped without a gap.
 *
 *   CLUSTER HANDOVER ─> the primary stops writing, waits for the replica, releases its lease ─> the replica is primary
 */
import { addressText, readableSeconds } from '../../base/index.js';
import { isRefusal, type NodeLife, type Refusal, type Topology } from '../../topology/index.js';
import type { AskedNode } from '../connection/flag-reader.js';
import { reachableHost } from '../connection/node-address.js';
import { ask, connectToNode } from '../connection/node-client.js';
import { shownValue } from '../terminal/safe-text.js';
import { summarize } from './cluster-summary.js';
import { type ClusterView, HARMFUL_SKEW_MS, viewCluster } from './cluster-view.js';

const TIMEOUT_MS = 10_000;
const POLL_MS = 50;

export interface HandOverPlan {
  readonly shard: number;
  readonly epoch: number;
  readonly from: NodeLife;
  /** Undefined: the primary chooses. */
  readonly to: NodeLife | undefined;
}

export interface HandOverDone {
  readonly shard: number;
  readonly from: string;
  readonly to: string;
  readonly epoch: number;
  readonly tookMs: number;
}

/** `to` is HOST:PORT, an id, or the beginning of one. */
export function planHandOver(topology: Topology, id: number, to: string | undefined): HandOverPlan | Refusal {
  const shard = topology.shards.find((one) => one.id === id);
  if (shard === undefined)
    return {
      refused: `there is no shard ${id}: the shards are ${topology.shards.map((one) => one.id).join(', ')}`,
    };
  if (shard.primary === undefined) return { refused: `shard ${id} has no primary that could hand it over` };
  const inSync = shard.replicas.filter(({ isInSync }) => isInSync);
  if (inSync.length === 0)
    return {
      refused: `shard ${id} has no replica in sync, so keys would be lost: \`nuthatch cluster doctor\` shows what is missing`,
    };
  const plan = { shard: id, epoch: shard.epoch, from: shard.primary };
  if (to === undefined) return { ...plan, to: undefined };
  const named = topology.nodes.filter(
    ({ node, host, port }) => addressText(host, port) === to || node.startsWith(to),
  );
  if (named.length !== 1)
    return {
      refused: `${shownValue(to)} names ${named.length === 0 ? 'no node' : 'several nodes'} of the cluster`,
    };
  const replica = inSync.find(({ node }) => node === named[0]?.node);
  if (replica !== undefined) return { ...plan, to: replica };
  const addresses = topology.nodes
    .filter(({ node }) => inSync.some((one) => one.node === node))
    .map(({ host, port }) => addressText(host, port));
  return { refused: `${to} is not a replica in sync of shard ${id}: give ${addresses.join(' or ')}` };
}

/** Resolves when the new primary takes writes, or with the reason why it does not. Rejects as `viewCluster` does. */
export async function handOver(
  asked: AskedNode,
  id: number,
  to: string | undefined,
): Promise<HandOverDone | Refusal> {
  const view = await viewCluster(asked);
  const { topology } = view;
  if (topology === undefined) return { refused: 'no node that answers here knows the topology' };
  const plan = planHandOver(topology, id, to);
  if (isRefusal(plan)) return plan;
  const primary = topology.nodes.find(({ node }) => node === plan.from.node);
  if (primary === undefined) return { refused: `the primary of shard ${id} is not a node of the cluster` };
  const problem = view.nodes.find(({ node }) => node === plan.from.node)?.problem;
  if (problem !== undefined)
    return {
      refused: `the primary of shard ${id} does not answer: ${problem}. If it has failed, a replica takes over by itself`,
    };
  const clocks = clockProblem(view, topology, plan);
  if (clocks !== undefined) return { refused: clocks };
  const startMs = performance.now();
  const client = await connectToNode({
    ...asked,
    host: reachableHost(primary.host),
    port: primary.port,
  });
  try {
    const target = plan.to === undefined ? [] : [plan.to.node];
    await ask(client, ['CLUSTER', 'HANDOVER', ...target], TIMEOUT_MS);
  } finally {
    client.close();
  }
  while (performance.now() - startMs < TIMEOUT_MS) {
    const shard = summarize(await viewCluster(asked)).shards.find((one) => one.id === id);
    if (
      shard?.primary &&
      shard.epoch > plan.epoch &&
      shard.writes === 'yes' &&
      shard.primary.node !== primary.node
    )
      return {
        shard: id,
        from: addressText(primary.host, primary.port),
        to: shard.primary.address,
        epoch: shard.epoch,
        tookMs: Math.round(performance.now() - startMs),
      };
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  return {
    refused: `shard ${id} was not handed over within ${readableSeconds(TIMEOUT_MS)}: \`nuthatch cluster ring\` shows what happened`,
  };
}

/** Keys expire by the clock of the primary, so a wrong clock would remove them too early, or keep them. */
export function clockProblem(
  { nodes }: ClusterView,
  { shards }: Topology,
  { shard, from, to }: HandOverPlan,
): string | undefined {
  const replicas = shards.find(({ id }) => id === shard)?.replicas.filter(({ isInSync }) => isInSync) ?? [];
  const reportOf = ({ node }: NodeLife) => nodes.find((one) => one.node === node && one.status !== undefined);
  const primary = reportOf(from);
  for (const candidate of to === undefined ? replicas : [to]) {
    const report = reportOf(candidate);
    if (primary === undefined || report === undefined) continue;
    const aheadMs = report.skewMs - primary.skewMs;
    if (Math.abs(aheadMs) - report.skewErrorMs - primary.skewErrorMs <= HARMFUL_SKEW_MS) continue;
    const [place, when] = aheadMs > 0 ? ['ahead of', 'early'] : ['behind', 'late'];
    return `the clock of ${report.address} is ${readableSeconds(Math.abs(aheadMs))} ${place} that of the primary, so keys would expire too ${when}: correct it first`;
  }
  return undefined;
}
