/** `nuthatch cluster init`: creates a cluster from nodes that were started for it. */
import { readableSeconds, splitAddress } from '../../base/index.js';
import type { ClusterStatus } from '../../server/index.js';
import { initiatorOf, type Refusal, type TopologyNode } from '../../topology/index.js';
import type { Access } from '../connection/flag-reader.js';
import { type NodeAddress, nodeAddressText, reachableHost } from '../connection/node-address.js';
import { ask, askText, connectToNode } from '../connection/node-client.js';
import { ConnectionError, NOTHING_LISTENS, type NodeConnection } from '../connection/node-connection.js';
import { counted, summarize } from './cluster-summary.js';
import { isExpected, statusOf, viewCluster } from './cluster-view.js';

/** The nodes have to find each other and to elect a leader first. */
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

/** The status of a node that was named, or why it cannot be had. */
export type Candidate =
  | { readonly address: string; readonly status: ClusterStatus }
  | { readonly address: string; readonly problem: string };

/** The number of shards, or all reasons against creating the cluster. */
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
      problems.push(`${address} and ${same.address} are the same node: name it once`);
    else if (same !== undefined)
      problems.push(
        `${address} and ${same.address} have copies of one data folder: stop one of them, remove its folder, and start it again`,
      );
    known.set(node, { address, incarnation });
    if (clusterId !== undefined)
      problems.push(
        `${address} belongs to a cluster already, ${clusterId}: start it with another --data to use it in a new one`,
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
      `${counted(least, 'shard')} with ${counted(replicas, 'replica')} each need ${least * (1 + replicas)} nodes that hold data, ` +
      `but only ${holding} were named: name more nodes, or lower --shards or --replicas`,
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

/** The cluster was created, but is not complete yet. */
export interface InitLate extends Refusal {
  readonly isCreated: true;
}

/** Creates the cluster and waits until it is complete. Rejects as a NodeConnection does. */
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
    refused: `The cluster was created, but is not ready after ${readableSeconds(TIMEOUT_MS)}: ${missing}. \`nuthatch cluster doctor\` shows what to do`,
  };
}

/** Resolves when all slots are served and all replicas are in sync, or after TIMEOUT_MS with what is missing. */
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
        ? `${address}: ${error.brief}. Start the node there with --join, or name another one`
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
