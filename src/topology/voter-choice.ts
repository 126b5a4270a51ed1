/**
 * Chooses the voters: 1 of up to 2 nodes, 3 of up to 4, otherwise 5. They are spread over zones, then hosts. Witnesses
 * come first, then the smallest id.
 */
import type { NodeId, TopologyNode } from './topology.js';

export function voterCount(nodes: number): number {
  return nodes < 3 ? 1 : nodes < 5 ? 3 : 5;
}

/**
 * Returns how many of these nodes should vote. If two of three machines run a single node, five voters would give the
 * third machine a majority of its own, whereas three voters survive the loss of any machine.
 */
export function voterCountFor(nodes: readonly TopologyNode[]): number {
  const sizes = new Map<string, number>();
  for (const { host } of nodes) sizes.set(host, (sizes.get(host) ?? 0) + 1);
  const isLopsided = sizes.size === 3 && [...sizes.values()].filter((size) => size === 1).length >= 2;
  return isLopsided ? 3 : voterCount(nodes.length);
}

/** The ids of `count` nodes, sorted, including `kept`. */
export function chooseVoters(
  nodes: readonly TopologyNode[],
  count = voterCountFor(nodes),
  kept: readonly NodeId[] = [],
): NodeId[] {
  const left = nodes.filter(({ node }) => !kept.includes(node)).sort((a, b) => (a.node < b.node ? -1 : 1));
  const chosen = nodes.filter(({ node }) => kept.includes(node));
  while (chosen.length < count && left.length > 0) {
    const rank = (node: TopologyNode): number[] => [
      chosen.filter(({ zone }) => zone === node.zone).length,
      chosen.filter(({ host }) => host === node.host).length,
      node.holdsData ? 1 : 0,
    ];
    let best = 0;
    for (let i = 1; i < left.length; i++) if (isBefore(rank(left[i]), rank(left[best]))) best = i;
    chosen.push(...left.splice(best, 1));
  }
  return chosen.map(({ node }) => node).sort();
}

/** The only node that may create a cluster of these nodes: two at once would both lack a majority. */
export function initiatorOf(nodes: readonly TopologyNode[]): NodeId | undefined {
  return chooseVoters(nodes)[0];
}

function isBefore(a: readonly number[], b: readonly number[]): boolean {
  const i = a.findIndex((value, at) => value !== b[at]);
  return i !== -1 && a[i] < b[i];
}
