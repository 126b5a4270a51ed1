/** Validates the nodes of a ring. */
import { MAX_OWNERS, shown } from '../../../topology/index.js';

/** A standalone node in a consistent-hashing ring. */
export interface RingNode {
  /**
   * The name of the node, which must be spelled the same way in all clients. It consists of 1 to 255 printable ASCII
   * characters, without spaces.
   */
  readonly id: string;
  /** The node's share of the keys, relative to the other nodes. The minimum is 0.01, and the default is 1. */
  readonly weight?: number | undefined;
}

/**
 * The number of virtual nodes (vnodes) for a node of weight 1. A node's share of the keys typically deviates by
 * 1 / sqrt(3072) = 1.8 %, which is well within the promised limit of 10 %.
 */
export const VNODES_PER_WEIGHT = 3072;

export const MAX_NODES = MAX_OWNERS;
/** The limit for the sum of all weights. It corresponds to 3,145,728 vnodes, which use 19 MB. */
export const MAX_TOTAL_WEIGHT = 1024;
/** This weight corresponds to 31 vnodes. With fewer, a node's share of the keys would be mostly a matter of chance. */
export const MIN_WEIGHT = 0.01;

/** The maximum number of problems to report. Further problems usually have the same cause. */
const MAX_PROBLEMS = 10;
const idForm = /^[!-~]{1,255}$/;

/** Thrown if the list of nodes for a ring is invalid. `problems` describes each thing that has to be corrected. */
export class RingNodesError extends TypeError {
  readonly code = 'RING_NODES';
  readonly retryable = false;
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(problems.join(' '));
    this.name = 'RingNodesError';
    this.problems = problems;
  }
}

export interface ResolvedNode {
  readonly id: string;
  readonly vnodes: number;
}

/**
 * Validates the nodes and returns them sorted by id, so that their order in the list does not matter.
 *
 * @throws {RingNodesError} If the list is invalid.
 */
export function resolveNodes(nodes: readonly RingNode[]): ResolvedNode[] {
  const problems = problemsOf(nodes);
  if (problems.length > 0) throw new RingNodesError(problems);
  return nodes
    .map(({ id, weight = 1 }) => ({ id, vnodes: Math.round(weight * VNODES_PER_WEIGHT) }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

function problemsOf(nodes: readonly RingNode[]): string[] {
  if (!Array.isArray(nodes))
    return [`nodes must be an array of { id, weight } objects, but is ${shown(nodes)}.`];
  if (nodes.length === 0) return ['nodes must contain at least one node, but is empty.'];
  if (nodes.length > MAX_NODES)
    return [`nodes can contain at most ${MAX_NODES} nodes, but has ${nodes.length}.`];
  return [...problemsOfEach(nodes)].slice(0, MAX_PROBLEMS);
}

function* problemsOfEach(nodes: readonly RingNode[]): Generator<string> {
  const indexOf = new Map<string, number>();
  let totalWeight = 0;
  for (const [i, node] of nodes.entries()) {
    if (typeof node !== 'object' || node === null) {
      yield `nodes[${i}] must be an object such as { id, weight }, but is ${shown(node)}.`;
      continue;
    }
    const { id, weight = 1 } = node;
    if (typeof id !== 'string' || !idForm.test(id)) {
      yield `nodes[${i}].id must be 1 to 255 printable ASCII characters without spaces, but is ${shown(id)}.`;
      continue;
    }
    if (indexOf.has(id))
      yield `nodes[${indexOf.get(id)}] and nodes[${i}] both have the id ${shown(id)}. List each node once, and set its weight to give it more keys.`;
    indexOf.set(id, i);
    if (typeof weight === 'number' && weight >= MIN_WEIGHT && weight <= MAX_TOTAL_WEIGHT)
      totalWeight += weight;
    else
      yield `The weight of the node ${shown(id)} must be a number from ${MIN_WEIGHT} to ${MAX_TOTAL_WEIGHT}, but is ${shown(weight)}.`;
  }
  if (totalWeight > MAX_TOTAL_WEIGHT)
    yield `The weights of the nodes add up to ${totalWeight}, but the limit is ${MAX_TOTAL_WEIGHT}. Divide all weights by the same number.`;
}
