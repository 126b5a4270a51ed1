/**
 * `nuthatch cluster failover SHARD`: hands a shard over to a replica, so that its primary can be stopped safely.
 *
 * The command sends CLUSTER HANDOVER to the primary. The primary stops accepting writes, waits for the replica to catch
 * up, and releases its write lease. The replica then becomes the primary.
 */
import { addressText, readableSeconds } from '../../base/index.js';
import { isRefusal, type NodeLife, type Refusal, type Topology } from '../../topology/index.js';
import { reachableHost } from '../connection/node-address.js';
import { type AskedNode, ask, connectToNode } from '../connection/node-client.js';
import { shownValue } from '../text/safe-text.js';
import { summarize } from '../view/cluster-summary.js';
import { type ClusterView, HARMFUL_SKEW_MS, viewCluster } from '../view/cluster-view.js';
import { NO_TOPOLOGY } from './cluster-watch.js';

const TIMEOUT_MS = 10_000;
const POLL_MS = 50;

export interface HandOverPlan {
  readonly shard: number;
  readonly epoch: number;
  readonly from: NodeLife;
  /** The replica to promote, or undefined to let the primary choose. */
  readonly to: NodeLife | undefined;
}

export interface HandOverDone {
  readonly shard: number;
  readonly from: string;
  readonly to: string;
  readonly epoch: number;
  readonly tookMs: number;
}

/**
 * Checks that the shard `id` can be handed over, and finds the nodes involved.
 *
 * @param to The replica to promote, as HOST:PORT, a node id, or a prefix of a node id.
 */
export function planHandOver(topology: Topology, id: number, to: string | undefined): HandOverPlan | Refusal {
  const shard = topology.shards.find((one) => one.id === id);
  if (shard === undefined)
    return {
      refused: `There is no shard ${id}. Use one of these shard numbers: ${topology.shards.map((one) => one.id).join(', ')}.`,
    };
  if (shard.primary === undefined)
    return { refused: `Shard ${id} has no primary, so a manual failover is not possible.` };
  const inSync = shard.replicas.filter(({ isInSync }) => isInSync);
  if (inSync.length === 0)
    return {
      refused: `Shard ${id} has no in-sync replica, so a failover would lose keys. Run \`nuthatch cluster doctor\` to see what is missing.`,
    };
  const plan = { shard: id, epoch: shard.epoch, from: shard.primary };
  if (to === undefined) return { ...plan, to: undefined };
  const named = topology.nodes.filter(
    ({ node, host, port }) => addressText(host, port) === to || node.startsWith(to),
  );
  if (named.length !== 1)
    return {
      refused: `--to ${shownValue(to)} matches ${named.length === 0 ? 'no node' : 'several nodes'} in the cluster. Use the HOST:PORT of a replica, as shown by \`nuthatch cluster status\`.`,
    };
  const replica = inSync.find(({ node }) => node === named[0]?.node);
  if (replica !== undefined) return { ...plan, to: replica };
  const addresses = topology.nodes
    .filter(({ node }) => inSync.some((one) => one.node === node))
    .map(({ host, port }) => addressText(host, port));
  return { refused: `${to} is not an in-sync replica of shard ${id}. Use ${addresses.join(' or ')}.` };
}

/**
 * Hands the shard over, and resolves when the new primary accepts writes. If the handover is not possible or times out,
 * this resolves with the reason. It rejects with the same errors as `viewCluster`.
 */
export async function handOver(
  asked: AskedNode,
  id: number,
  to: string | undefined,
): Promise<HandOverDone | Refusal> {
  const view = await viewCluster(asked);
  const { topology } = view;
  if (topology === undefined) return NO_TOPOLOGY;
  const plan = planHandOver(topology, id, to);
  if (isRefusal(plan)) return plan;
  const primary = topology.nodes.find(({ node }) => node === plan.from.node);
  if (primary === undefined) return { refused: `The primary of shard ${id} is not a member of the cluster.` };
  const problem = view.nodes.find(({ node }) => node === plan.from.node)?.problem;
  if (problem !== undefined)
    return {
      refused: `The primary of shard ${id} does not answer (${problem}). If it has failed, a replica will take over automatically.`,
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
    refused: `Shard ${id} was not handed over within ${readableSeconds(TIMEOUT_MS)}. Run \`nuthatch cluster ring\` to see what happened.`,
  };
}

/**
 * Returns an error message if the clock of a replica that might be promoted differs too much from that of the primary.
 * Keys expire by the primary's clock, so promoting that replica would make them expire too early or too late.
 */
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
    return `The clock of ${report.address} is ${readableSeconds(Math.abs(aheadMs))} ${place} the primary's clock, so keys would expire too ${when} after a failover. Synchronize the clocks first.`;
  }
  return undefined;
}
