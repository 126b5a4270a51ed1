/**
 * `nuthatch cluster forget NODE...`: removes dead nodes from the cluster without the usual wait.
 *
 * The command checks all nodes first, and then sends CLUSTER REMOVENODE for one after the other.
 */
import { forgetNode } from '../../cluster/index.js';
import { isRefusal, type NodeId, type Refusal, type TopologyNode } from '../../topology/index.js';
import type { AskedNode } from '../connection/node-client.js';
import { shownValue } from '../text/safe-text.js';
import { addressOf, compareAddresses, listed } from '../text/wording.js';
import { summarize } from '../view/cluster-summary.js';
import { type ClusterView, isExpected, viewCluster } from '../view/cluster-view.js';
import { ClusterWatch } from './cluster-watch.js';
import { namedNodes } from './named-nodes.js';

/** The other nodes notice within this time that a node has died. */
const DETECTION_MS = 20_000;
const MAX_REQUESTS = 2;

export interface ForgottenNode {
  readonly node: NodeId;
  readonly address: string;
  /** The shard of which the node was a copy. */
  readonly shard: number | undefined;
  readonly isVoter: boolean;
}

export interface PreparedForget {
  readonly watch: ClusterWatch;
  readonly nodes: readonly ForgottenNode[];
}

/** Finds the nodes and checks them, without changing anything. Rejects with the same errors as `viewCluster`. */
export async function prepareForget(
  asked: AskedNode,
  names: readonly string[],
  onWait: (addresses: readonly string[]) => void,
): Promise<PreparedForget | Refusal> {
  const watch = ClusterWatch.of(asked, await viewCluster(asked));
  if (isRefusal(watch)) return watch;
  if (capableNode(watch.view) === undefined)
    return {
      refused: 'All nodes that answer run an older release of Nuthatch. Upgrade at least one of them first.',
    };
  const chosen = new Map<NodeId, TopologyNode>();
  for (const name of names) {
    const nodes = await silentNodes(watch, name);
    if (isRefusal(nodes)) return nodes;
    for (const node of nodes) chosen.set(node.node, node);
  }
  const undetected = () =>
    [...chosen.values()].filter(({ node }) => isAlive(watch.view, node)).map(addressOf);
  if (undetected().length > 0) onWait(undetected());
  if (!(await watch.until(() => undetected().length === 0, DETECTION_MS)))
    return {
      refused: `Other nodes can still reach ${listed(undetected())}, although this command cannot. Only a node that has stopped can be forgotten.`,
    };
  for (const id of chosen.keys()) {
    const changes = forgetNode(watch.topology, id, (node) => isAlive(watch.view, node));
    if (isRefusal(changes)) return { refused: `Nothing was changed, because ${changes.refused}.` };
  }
  const nodes = summarize(watch.view).nodes.filter(({ node }) => chosen.has(node));
  return {
    watch,
    nodes: nodes.map(({ node, address, shard, isVoter }) => ({ node, address, shard, isVoter })),
  };
}

/** Returns the nodes with this name, except those that have been replaced by a running node at the same address. */
async function silentNodes(
  { view, topology }: ClusterWatch,
  name: string,
): Promise<TopologyNode[] | Refusal> {
  const members = topology.nodes.toSorted((a, b) => compareAddresses(addressOf(a), addressOf(b)));
  const { nodes, isAmbiguous } = await namedNodes(members, name);
  const answers = ({ node }: TopologyNode) => view.nodes.some(({ status }) => status?.node === node);
  if (nodes.length === 0) {
    const missing = members.filter((node) => !answers(node)).map(addressOf);
    const hint =
      missing.length === 0 ? 'All members answer.' : `These members do not answer: ${listed(missing)}.`;
    return {
      refused: `${shownValue(name) || 'An empty argument'} is not the address or the id of a member of the cluster. ${hint}`,
    };
  }
  if (isAmbiguous)
    return {
      refused: `${shownValue(name)} matches several nodes: ${listed(nodes.map(addressOf))}. Use the HOST:PORT of one of them.`,
    };
  const silent = nodes.filter((node) => !answers(node));
  const running = nodes.map(addressOf).filter((address) => !silent.map(addressOf).includes(address));
  if (running.length === 0) return silent;
  return {
    refused: `${listed(running)} ${running.length === 1 ? 'is' : 'are'} still running, and would join again at once. Stop a node before you forget it.`,
  };
}

/** Returns the address of a node that knows CLUSTER REMOVENODE, and if possible the current topology. */
function capableNode({ nodes, topology }: ClusterView): string | undefined {
  const capable = nodes.filter(({ status }) => status?.features.includes('slot-moves'));
  return (capable.find(({ status }) => status?.version === topology?.version) ?? capable.at(0))?.address;
}

function isAlive({ nodes }: ClusterView, id: NodeId): boolean {
  return nodes.some(({ status }) =>
    status?.members.some(({ node, state }) => node === id && (state === 'alive' || state === 'suspect')),
  );
}

/** Resolves when the node is no longer a member. Rejects if the cluster refuses, or cannot be reached. */
export async function forget(watch: ClusterWatch, id: NodeId): Promise<void> {
  for (let sent = 1; watch.topology.nodes.some(({ node }) => node === id); sent++) {
    try {
      await watch.send(['CLUSTER', 'REMOVENODE', id], capableNode(watch.view));
      return;
    } catch (error) {
      if (!isExpected(error) || sent === MAX_REQUESTS) throw error;
      // The node that was asked may have failed, or the cluster may have removed the dead node by itself.
      await watch.next();
    }
  }
}
