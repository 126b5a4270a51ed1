/** Creates a cluster from running nodes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { BUS_PORT_OFFSET, splitAddress } from '../../base/index.js';
import { mostShards } from '../../cluster/index.js';
import type { ClusterStatus } from '../../server/index.js';
import { initiatorOf, type TopologyNode, topologyDefaults } from '../../topology/index.js';
import { type NodeAddress, nodeAddressText, reachableHost } from '../connection/node-address.js';
import { type Access, type AskedNode, ask, askText, withNode } from '../connection/node-client.js';
import { isExpected, type NodeError } from '../connection/node-errors.js';
import { addressOf } from '../text/wording.js';
import { summarize } from '../view/cluster-summary.js';
import { statusOf, viewCluster } from '../view/cluster-view.js';
import type { AdminRefusal, Missing, UnusableNode } from './admin-refusal.js';

/** How long to wait for a new cluster, whose nodes first have to find each other and elect a leader. */
const TIMEOUT_MS = 30_000;
/** How long to wait for a node that is starting together with a listed one. */
const START_MS = 10_000;
const POLL_MS = 100;

export interface InitPlan {
  readonly nodes: readonly NodeAddress[];
  readonly shards: number | undefined;
  readonly replicas: number;
  readonly writeLeaseMs?: number | undefined;
  readonly access: Access;
}

export interface InitDone {
  readonly shards: number;
  readonly replicas: number;
}

/** A node for the new cluster, with either its status or the reason why the status could not be fetched. */
export type Candidate =
  | { readonly address: string; readonly status: ClusterStatus }
  | { readonly address: string; readonly error: NodeError; readonly isListed: boolean };

/** Returns the number of shards to create, or all the reasons why the cluster cannot be created. */
export function planInit(
  candidates: readonly Candidate[],
  shards: number | undefined,
  replicas: number,
): number | AdminRefusal {
  const problems: UnusableNode[] = [];
  const known = new Map<string, { readonly address: string; readonly incarnation: string }>();
  let holding = 0;
  for (const candidate of candidates) {
    const { address } = candidate;
    if ('error' in candidate) {
      problems.push({ kind: 'no-status', ...candidate });
      continue;
    }
    const { node, incarnation, clusterId, holdsData } = candidate.status;
    const same = known.get(node);
    if (same !== undefined) {
      const kind = same.incarnation === incarnation ? 'listed-twice' : 'copied-directory';
      problems.push({ kind, address, otherAddress: same.address });
    }
    known.set(node, { address, incarnation });
    if (clusterId !== undefined) problems.push({ kind: 'in-other-cluster', address, clusterId });
    if (holdsData) holding++;
  }
  if (problems.length > 0) return { refused: 'unusable-nodes', problems };
  const most = Math.floor(holding / (1 + replicas));
  const wanted = shards ?? defaultShards(candidates, replicas, most);
  if (wanted >= 1 && wanted <= most) return wanted;
  return { refused: 'too-few-data-nodes', shards: Math.max(1, wanted), replicas, dataNodes: holding };
}

/**
 * On machines that run `--processes`, the default leaves some nodes as spares if that keeps the copies of each shard
 * apart. Nodes that were started one by one are all used.
 */
function defaultShards(candidates: readonly Candidate[], replicas: number, most: number): number {
  const hasMachines = candidates.some((one) => 'status' in one && one.status.machinePorts.length > 0);
  return hasMachines ? Math.max(1, mostShards(nodesOf(candidates), replicas)) : most;
}

export function initiatorAmong(candidates: readonly Candidate[]): number {
  const nodes = nodesOf(candidates);
  const initiator = initiatorOf(nodes);
  return nodes.findIndex(({ node }) => node === initiator);
}

function nodesOf(candidates: readonly Candidate[]): TopologyNode[] {
  return candidates.flatMap((candidate): TopologyNode[] => {
    if ('error' in candidate) return [];
    const { node, incarnation, address, zone, holdsData } = candidate.status;
    const { host = '', port = 0 } = splitAddress(address) ?? {};
    return [{ node, incarnation, host, port, busPort: 0, zone, holdsData }];
  });
}

/** Creates the cluster and waits until it is ready. Rejects if a connection fails or the node rejects CLUSTER INIT. */
export async function init(plan: InitPlan): Promise<InitDone | AdminRefusal> {
  const found = await withWholeMachines(plan.nodes, plan.access);
  const nodes = found.map(({ node }) => node);
  const candidates = found.map(({ candidate }) => candidate);
  const shards = planInit(candidates, plan.shards, plan.replicas);
  if (typeof shards !== 'number') return shards;
  const { leaseMs: defaultMs } = topologyDefaults.lease;
  const { writeLeaseMs = defaultMs } = plan;
  const lease = writeLeaseMs === defaultMs ? [] : ['WRITELEASE', String(writeLeaseMs)];
  const words = [String(shards), String(plan.replicas), ...nodes.map(nodeAddressText), ...lease];
  const initiator = targetOf(nodes[initiatorAmong(candidates)], plan.access);
  await withNode(initiator, (client) => ask(client, ['CLUSTER', 'INIT', ...words], TIMEOUT_MS));
  const missing = await waitUntilServed(nodes, plan.access);
  if (missing === undefined) return { shards, replicas: plan.replicas };
  return { refused: 'not-ready', afterMs: TIMEOUT_MS, missing };
}

interface Found {
  readonly node: NodeAddress;
  readonly candidate: Candidate;
}

/** Fetches the status of the listed nodes, each followed by the unlisted nodes that were started together with it. */
async function withWholeMachines(nodes: readonly NodeAddress[], access: Access): Promise<Found[]> {
  const candidates = await Promise.all(nodes.map((node) => candidateAt(node, access, { isListed: true })));
  // These are the announced addresses, since the user may have several names for one machine.
  const known = new Set(nodesOf(candidates).map(addressOf));
  const found = nodes.flatMap((node, i) => {
    const candidate = candidates[i];
    const { address = '', machinePorts = [] } = 'status' in candidate ? candidate.status : {};
    const host = splitAddress(address)?.host ?? node.host;
    const others = machinePorts.filter((port) => !known.has(addressOf({ host, port })));
    for (const port of others) known.add(addressOf({ host, port }));
    return [{ node, candidate }, ...others.map((port) => startingNode(node.host, port, access))];
  });
  return Promise.all(found);
}

async function startingNode(host: string, port: number, access: Access): Promise<Found> {
  // CLUSTER INIT does not compare the bus port if it is the default, and the node knows the real one.
  const node = { host, port, busPort: port + BUS_PORT_OFFSET };
  const endMs = performance.now() + START_MS;
  for (;;) {
    const candidate = await candidateAt(node, access, { isListed: false });
    if ('status' in candidate || performance.now() > endMs) return { node, candidate };
    await sleep(POLL_MS);
  }
}

/**
 * Waits until all slots are served and all replicas are in sync, and then resolves with undefined. After TIMEOUT_MS, it
 * resolves with what is still missing.
 */
export async function waitUntilServed(
  nodes: readonly NodeAddress[],
  access: Access,
): Promise<Missing | undefined> {
  const endMs = performance.now() + TIMEOUT_MS;
  for (;;) {
    const missing = await whatIsMissing(nodes, access);
    if (missing === undefined || performance.now() > endMs) return missing;
    await sleep(POLL_MS);
  }
}

async function whatIsMissing(nodes: readonly NodeAddress[], access: Access): Promise<Missing | undefined> {
  const ready = await Promise.all(nodes.map((address) => isReady(address, access)));
  const late = nodes.filter((_, i) => !ready[i]).map(nodeAddressText);
  if (late.length > 0) return `${late.join(', ')} ${late.length === 1 ? 'is' : 'are'} not ready`;
  try {
    const { state, reasons } = summarize(await viewCluster(targetOf(nodes[0], access)));
    return state === 'ok' ? undefined : reasons.join('; ');
  } catch (error) {
    if (isExpected(error)) return error;
    throw error;
  }
}

async function isReady(address: NodeAddress, access: Access): Promise<boolean> {
  try {
    const info = await withNode(targetOf(address, access), (client) => askText(client, ['CLUSTER', 'INFO']));
    return /^cluster_state:ok\r?$/m.test(info ?? '');
  } catch (error) {
    if (isExpected(error)) return false;
    throw error;
  }
}

async function candidateAt(
  node: NodeAddress,
  access: Access,
  { isListed }: { readonly isListed: boolean },
): Promise<Candidate> {
  const address = nodeAddressText(node);
  try {
    return { address, status: await statusOf(targetOf(node, access)) };
  } catch (error) {
    if (!isExpected(error)) throw error;
    return { address, error, isListed };
  }
}

function targetOf({ host, port }: NodeAddress, access: Access): AskedNode {
  return { host: reachableHost(host), port, ...access };
}
