/**
 * Consistent hashing over standalone nodes. All clients that have the same node ids and weights, in any order, pick the
 * same node for a key. examples/consistent-hashing.py implements the same algorithm in Python.
 *
 * Each node has 3,072 virtual nodes (vnodes) per unit of weight, numbered from 0. Vnodes and keys are placed on a
 * circle by their hashes, and a key belongs to the next vnode in clockwise direction:
 *
 *   position of a vnode = murmur3(its number in decimal + '#' + the id of its node)
 *   position of a key   = murmur3(its hash tag, or the whole key if it has none)
 *
 * - When a node is added, keys move only to that node. When a node is removed, only its own keys move.
 * - With 3 to 100 nodes and weights of at least 1, no node gets more than 1.10 times its fair share of the keys.
 *
 * A node that is down must stay in the list. Otherwise, its keys would move to other nodes. The node would then miss
 * deletes, and serve stale values when it came back.
 *
 * A node of weight 1 uses 18 KB, and `pick` allocates no memory.
 */
import { hashTagEnd, hashTagStart } from '../../../base/index.js';
import { type Circle, murmur3Text } from '../../../topology/index.js';
import { type RingNode, resolveNodes } from './ring-nodes.pure.js';
import { hashedVnodes } from './virtual-nodes.pure.js';

export class HashRing {
  /** The ids of the nodes, in sorted order. */
  readonly ids: readonly string[];
  protected readonly circle: Circle;

  /**
   * @param nodes Between 1 and 1,024 nodes with distinct ids.
   * @throws {RingNodesError} If the list is invalid.
   */
  constructor(nodes: readonly RingNode[]) {
    const resolved = resolveNodes(nodes);
    this.ids = Object.freeze(resolved.map(({ id }) => id));
    this.circle = hashedVnodes(resolved);
  }

  pick(key: string): string {
    const start = hashTagStart(key, 0, key.length);
    const position = murmur3Text(key, start, hashTagEnd(key, 0, key.length, start));
    return this.ids[this.circle.ownerAt(position)];
  }
}
