/**
 * Hands a shard over to a replica, so that its primary can be stopped safely.
 *
 * When the primary receives CLUSTER HANDOVER, it stops accepting writes, waits for the replica to catch
 * up, and releases its write lease. The replica then becomes the primary.
 */
import { addressText } from '../../base/index.js';
import { isRefusal, type NodeLife, type Topology } from '../../topology/index.js';
import { type AskedNode, ask, nodeAt, withNode } from '../connection/node-client.js';
import { summarize } from '../view/cluster-summary.js';
import { type ClusterView, HARMFUL_SKEW_MS, viewCluster } from '../view/cluster-view.js';
import type { AdminRefusal } from './admin-refusal.js';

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
export function planHandOver(
  topology: Topology,
  id: number,
  to: string | undefined,
): HandOverPlan | AdminRefusal {
  const shard = topology.shards.find((one) => one.id === id);
  if (shard === undefined)
    return { refused: 'unknown-shard', shard: id, shards: topology.shards.map((one) => one.id) };
  if (shard.primary === undefined) return { refused: 'no-primary', shard: id };
  const inSync = shard.replicas.filter(({ isInSync }) => isInSync);
  if (inSync.length === 0) return { refused: 'no-in-sync-replica', shard: id };
  const plan = { shard: id, epoch: shard.epoch, from: shard.primary };
  if (to === undefined) return { ...plan, to: undefined };
  const named = topology.nodes.filter(
    ({ node, host, port }) => addressText(host, port) === to || node.startsWith(to),
  );
  if (named.length !== 1)
    return { refused: named.length === 0 ? 'unknown-successor' : 'ambiguous-successor', name: to };
  const replica = inSync.find(({ node }) => node === named[0]?.node);
  if (replica !== undefined) return { ...plan, to: replica };
  const addresses = topology.nodes
    .filter(({ node }) => inSync.some((one) => one.node === node))
    .map(({ host, port }) => addressText(host, port));
  return { refused: 'successor-not-in-sync', name: to, shard: id, addresses };
}

/**
 * Hands the shard over, and resolves when the new primary accepts writes. If the handover is not possible or times out,
 * this resolves with the reason. It rejects with the same errors as `viewCluster`.
 */
export async function handOver(
  asked: AskedNode,
  id: number,
  to: string | undefined,
): Promise<HandOverDone | AdminRefusal> {
  const view = await viewCluster(asked);
  const { topology } = view;
  if (topology === undefined) return { refused: 'no-topology' };
  const plan = planHandOver(topology, id, to);
  if (isRefusal(plan)) return plan;
  const primary = topology.nodes.find(({ node }) => node === plan.from.node);
  if (primary === undefined) return { refused: 'primary-not-member', shard: id };
  const problem = view.nodes.find(({ node }) => node === plan.from.node)?.problem;
  if (problem !== undefined) return { refused: 'primary-silent', shard: id, problem };
  const clocks = clockProblem(view, topology, plan);
  if (clocks !== undefined) return clocks;
  const startMs = performance.now();
  const target = plan.to === undefined ? [] : [plan.to.node];
  await withNode(nodeAt(asked, primary), (client) =>
    ask(client, ['CLUSTER', 'HANDOVER', ...target], TIMEOUT_MS),
  );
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
  return { refused: 'not-handed-over', shard: id, afterMs: TIMEOUT_MS };
}

/**
 * Returns a refusal if the clock of a replica that might be promoted differs too much from that of the primary.
 * Keys expire by the primary's clock, so promoting that replica would make them expire too early or too late.
 */
export function clockProblem(
  { nodes }: ClusterView,
  { shards }: Topology,
  { shard, from, to }: HandOverPlan,
): AdminRefusal | undefined {
  const replicas = shards.find(({ id }) => id === shard)?.replicas.filter(({ isInSync }) => isInSync) ?? [];
  const reportOf = ({ node }: NodeLife) => nodes.find((one) => one.node === node && one.status !== undefined);
  const primary = reportOf(from);
  for (const candidate of to === undefined ? replicas : [to]) {
    const report = reportOf(candidate);
    if (primary === undefined || report === undefined) continue;
    const aheadMs = report.skewMs - primary.skewMs;
    if (Math.abs(aheadMs) - report.skewErrorMs - primary.skewErrorMs <= HARMFUL_SKEW_MS) continue;
    return { refused: 'clock-differs', address: report.address, aheadMs };
  }
  return undefined;
}
