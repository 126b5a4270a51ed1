/** Creates lists of nodes with typical names, and measures how evenly a ring distributes keys over them. */
import { Random } from '../../../base/index.js';
import { positionsOfOwners } from '../../../topology/hash-ring.testkit.js';
import { POSITIONS } from '../../../topology/index.js';
import { HashRing } from './hash-ring.pure.js';
import type { RingNode } from './ring-nodes.pure.js';

const random = new Random(7);
const randomNames = Array.from({ length: 101 }, () => `${random.uint32().toString(36)}:6379`);

/** Functions that name a node from its number (1 to 100), in several common styles. */
export const nameSets: Record<string, (number: number) => string> = {
  addresses: (number) => `10.0.0.${number}:6379`,
  hosts: (number) => `cache-${number}.internal:6379`,
  ports: (number) => `127.0.0.1:${7000 + number}`,
  letters: (number) => `n${number}`,
  random: (number) => randomNames[number],
};

export function nodesOf(set: string, count: number): RingNode[] {
  return Array.from({ length: count }, (_, i) => ({ id: nameSets[set](i + 1) }));
}

/** Returns the fraction of all possible keys that belongs to each node. The fractions add up to 1. */
export function sharesOf(ring: HashRing): Map<string, number> {
  const positions = positionsOfOwners(ring['circle'], ring.ids.length);
  return new Map(ring.ids.map((id, owner) => [id, positions[owner] / POSITIONS]));
}

/** Returns the largest ratio of a node's actual share of the keys to the share that its weight entitles it to. */
export function largestShare(nodes: readonly RingNode[]): number {
  const shares = sharesOf(new HashRing(nodes));
  const totalWeight = nodes.reduce((sum, { weight = 1 }) => sum + weight, 0);
  return Math.max(...nodes.map(({ id, weight = 1 }) => (shares.get(id)! / weight) * totalWeight));
}
