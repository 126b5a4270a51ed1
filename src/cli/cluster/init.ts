/** `nuthatch cluster init`: creates a cluster from running nodes. */
import { readableSeconds, splitAddress } from '../../base/index.js';
import type { ClusterStatus } from '../../server/index.js';
import { initiatorOf, type Refusal, type TopologyNode } from '../../topology/index.js';
import type { Access } from '../connection/flag-reader.js';
import { type NodeAddress, nodeAddressText, reachableHost } from '../connection/node-address.js';
import { ask, askText, connectToNode } from '../connection/node-client.js';
import { ConnectionError, NOTHING_LISTENS, type NodeConnection } from '../connection/node-connection.js';
import { counted, summarize } from './cluster-summary.js';
import { isExpected, statusOf, viewCluster } from './cluster-view.js';

/** How long to wait for a new cluster, whose nodes first have to find each other and elect a leader. */
const TIMEOUT_MS = 30_000;
const POLL_MS = 100;

export interface InitPlan {
  readonly nodes: readonly NodeAddress[];
  readonly shards: number | undefined;
  readonly replicas: number;
  readonly access: Access;
}

export interface InitDone {
  readonly shards: number;
  readonly replicas: number;
}

/** A node that the user listed, with either its status or the reason why the status could not be fetched. */
export type Candidate =
  | { readonly address: string; readonly status: ClusterStatus }
  | { readonly address: string; readonly problem: string };

/** Returns the number of shards to create, or all the reasons why the cluster cannot be created. */
export function planInit(
  candidates: readonly Candidate[],
  shards: number | undefined,
  replicas: number,
): number | Refusal {
  const problems: string[] = [];
  const known = new Map<string, { readonly address: string; readonly incarnation: string }>();
  let holding = 0;
  for (const candidate of candidates) {
    const { address } = candidate;
    if ('problem' in candidate) {
      problems.push(candidate.problem);
      continue;
    }
    const { node, incarnation, clusterId, holdsData } = candidate.status;
    const same = known.get(node);
    if (same?.incarnation === incarnation)
      problems.push(`${address} and ${same.address} are the same node. List it only once.`);
    else if (same !== undefined)
      problems.push(
        `${address} and ${same.address} have the same node id, because one data directory is a copy of the other. Stop one of the nodes, delete its data directory, and start it again.`,
      );
    known.set(node, { address, incarnation });
    if (clusterId !== undefined)
      problems.push(
        `${address} already belongs to the cluster ${clusterId}. To use it in a new cluster, restart it with a different --data directory.`,
      );
    if (holdsData) holding++;
  }
  if (problems.length > 0) return { refused: problems.join('\n') };
  const most = Math.floor(holding / (1 + replicas));
  const wanted = shards ?? most;
  if (wanted >= 1 && wanted <= most) return wanted;
  const least = Math.max(1, wanted);
  return {
    refused:
      `A cluster of ${counted(least, 'shard')} with ${counted(replicas, 'replica')} each needs ${counted(least * (1 + replicas), 'data node')}, ` +
      `but you listed only ${holding}. Witnesses do not count. List more nodes, or lower --shards or --replicas.`,
  };
}

export function initiatorAmong(candidates: readonly Candidate[]): number {
  const nodes = candidates.flatMap((candidate): TopologyNode[] => {
    if ('problem' in candidate) return [];
    const { node, incarnation, address, zone, holdsData } = candidate.status;
    const { host = '', port = 0 } = splitAddress(address) ?? {};
    return [{ node, incarnation, host, port, busPort: 0, zone, holdsData }];
  });
  const initiator = initiatorOf(nodes);
  return nodes.findIndex(({ node }) => node === initiator);
}

/** The result of `init` if the cluster was created but did not become ready in time. */
export interface InitLate extends Refusal {
  readonly isCreated: true;
}

/** Creates the cluster and waits until it is ready. Rejects if a connection fails or the node rejects CLUSTER INIT. */
export async function init(plan: InitPlan): Promise<InitDone | InitLate | Refusal> {
  const candidates = await Promise.all(plan.nodes.map((address) => candidateAt(address, plan.access)));
  const shards = planInit(candidates, plan.shards, plan.replicas);
  if (typeof shards !== 'number') return shards;
  const names = plan.nodes.map(nodeAddressText);
  const client = await connectTo(plan.nodes[initiatorAmong(candidates)], plan.access);
  try {
    await ask(client, ['CLUSTER', 'INIT', String(shards), String(plan.replicas), ...names], TIMEOUT_MS);
  } finally {
    client.close();
  }
  const missing = await waitUntilServed(plan.nodes, plan.access);
  if (missing === undefined) return { shards, replicas: plan.replicas };
  return {
    isCreated: true,
    refused: `The cluster was created, but is still not ready after ${readableSeconds(TIMEOUT_MS)}: ${missing}. Run \`nuthatch cluster doctor\` to see what to do.`,
  };
}

/**
 * Waits until all slots are served and all replicas are in sync, and then resolves with undefined. After TIMEOUT_MS, it
 * resolves with a description of what is still missing.
 */
export async function waitUntilServed(
  nodes: readonly NodeAddress[],
  access: Access,
): Promise<string | undefined> {
  const endMs = performance.now() + TIMEOUT_MS;
  for (;;) {
    const missing = await whatIsMissing(nodes, access);
    if (missing === undefined || performance.now() > endMs) return missing;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

async function whatIsMissing(nodes: readonly NodeAddress[], access: Access): Promise<string | undefined> {
  const ready = await Promise.all(nodes.map((address) => isReady(address, access)));
  const late = nodes.filter((_, i) => !ready[i]).map(nodeAddressText);
  if (late.length > 0) return `${late.join(', ')} ${late.length === 1 ? 'is' : 'are'} not ready`;
  try {
    const { state, reasons } = summarize(await viewCluster(targetOf(nodes[0], access)));
    return state === 'ok' ? undefined : reasons.join('; ');
  } catch (error) {
    if (isExpected(error)) return (error as Error).message;
    throw error;
  }
}

async function isReady(address: NodeAddress, access: Access): Promise<boolean> {
  let client: NodeConnection | undefined;
  try {
    client = await connectTo(address, access);
    return /^cluster_state:ok\r?$/m.test((await askText(client, ['CLUSTER', 'INFO'])) ?? '');
  } catch (error) {
    if (isExpected(error)) return false;
    throw error;
  } finally {
    client?.close();
  }
}

async function candidateAt(node: NodeAddress, access: Access): Promise<Candidate> {
  const address = nodeAddressText(node);
  try {
    return { address, status: await statusOf(targetOf(node, access)) };
  } catch (error) {
    if (!isExpected(error)) throw error;
    const problem =
      error instanceof ConnectionError && error.brief === NOTHING_LISTENS
        ? `Nothing is listening on ${address}. Start a node there with --join, or list a different address.`
        : (error as Error).message;
    return { address, problem };
  }
}

function connectTo(node: NodeAddress, access: Access): Promise<NodeConnection> {
  return connectToNode(targetOf(node, access));
}

function targetOf({ host, port }: NodeAddress, access: Access) {
  return { host: reachableHost(host), port, ...access };
}
