/** Validates the nodes of a ring. */
import { MAX_OWNERS, shown } from '../../../topology/index.js';

export interface RingNode {
  /** Its name, which all clients must write alike: 1 to 255 characters from `!` to `~`. */
  readonly id: string;
  /** Its share of the keys relative to other nodes, from 0.01. Default: 1. */
  readonly weight?: number | undefined;
}

/** Vnodes of a node of weight 1. Shares deviate by 1 / sqrt(vnodes) = 1.8 %; the promised limit is 10 %. */
export const VNODES_PER_WEIGHT = 3072;

export const MAX_NODES = MAX_OWNERS;
/** Sum of all weights: 3,145,728 vnodes, 19 MB. */
export const MAX_TOTAL_WEIGHT = 1024;
/** 31 vnodes. With fewer the share would be random. */
export const MIN_WEIGHT = 0.01;

/** More mostly have the same cause. */
const MAX_PROBLEMS = 10;
const idForm = /^[!-~]{1,255}$/;

/** The nodes of a ring are invalid. `problems` has a sentence for each thing to change. */
export class RingNodesError extends TypeError {
  readonly code = 'RING_NODES';
  readonly retryable = false;
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(`nodes: ${problems.join('; ')}`);
    this.name = 'RingNodesError';
    this.problems = problems;
  }
}

export interface ResolvedNode {
  readonly id: string;
  readonly vnodes: number;
}

/** Sorted by id, whatever the order of the list. Throws RingNodesError. */
export function resolveNodes(nodes: readonly RingNode[]): ResolvedNode[] {
  const problems = problemsOf(nodes);
  if (problems.length > 0) throw new RingNodesError(problems);
  return nodes
    .map(({ id, weight = 1 }) => ({ id, vnodes: Math.round(weight * VNODES_PER_WEIGHT) }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

function problemsOf(nodes: readonly RingNode[]): string[] {
  if (!Array.isArray(nodes)) return [`they are ${shown(nodes)}: give a list of { id, weight }`];
  if (nodes.length === 0) return ['the list is empty: give at least one node'];
  if (nodes.length > MAX_NODES) return [`there are ${nodes.length}: give at most ${MAX_NODES}`];
  return [...problemsOfEach(nodes)].slice(0, MAX_PROBLEMS);
}

function* problemsOfEach(nodes: readonly RingNode[]): Generator<string> {
  const indexOf = new Map<string, number>();
  let totalWeight = 0;
  for (const [i, node] of nodes.entries()) {
    if (typeof node !== 'object' || node === null) {
      yield `[${i}] is ${shown(node)}: give an object { id, weight }`;
      continue;
    }
    const { id, weight = 1 } = node;
    if (typeof id !== 'string' || !idForm.test(id)) {
      yield `[${i}].id is ${shown(id)}: give 1 to 255 characters from '!' to '~', without blanks`;
      continue;
    }
    if (indexOf.has(id))
      yield `[${i}].id is ${shown(id)}, as [${indexOf.get(id)}].id is: give each node once, with its weight`;
    indexOf.set(id, i);
    if (typeof weight === 'number' && weight >= MIN_WEIGHT && weight <= MAX_TOTAL_WEIGHT)
      totalWeight += weight;
    else
      yield `the weight of ${shown(id)} is ${shown(weight)}: give a number from ${MIN_WEIGHT} to ${MAX_TOTAL_WEIGHT}`;
  }
  if (totalWeight > MAX_TOTAL_WEIGHT)
    yield `the weights add up to ${totalWeight}: divide all of them by one number, so that they add up to at most ${MAX_TOTAL_WEIGHT}`;
}
