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
 * - When a node is added, keys move only to that node. When a node is removed, each of its keys moves to the node that
 *   was second in the key's `pickN` list.
 * - With 3 to 100 nodes and weights of at least 1, no node gets more than 1.10 times its fair share of the keys.
 *
 * A node that is down must stay in the list. Otherwise, its keys would move to other nodes. The node would then miss
 * deletes, and serve stale values when it came back.
 *
 * A node of weight 1 uses 18 KB, and `pick` allocates no memory.
 */
import { type Block, hashTagEnd, hashTagStart } from '../../../base/index.js';
import { type Circle, murmur3, murmur3Text, POSITIONS } from '../../../topology/index.js';
import { type RingNode, resolveNodes } from './ring-nodes.pure.js';
import { hashedVnodes } from './virtual-nodes.pure.js';

export class HashRing {
  /** The ids of the nodes, in sorted order. */
  readonly ids: readonly string[];
  readonly #circle: Circle;

  /**
   * @param nodes Between 1 and 1,024 nodes with distinct ids.
   * @throws {RingNodesError} If the list is invalid.
   */
  constructor(nodes: readonly RingNode[]) {
    const resolved = resolveNodes(nodes);
    this.ids = Object.freeze(resolved.map(({ id }) => id));
    this.#circle = hashedVnodes(resolved);
  }

  get vnodes(): number {
    return this.#circle.points;
  }

  pick(key: string): string {
    return this.ids[this.#circle.ownerAt(positionOfString(key))];
  }

  /** Works like `pick`, for a key that is given as UTF-8 bytes. */
  pickBytes(block: Block, at: number, length: number): string {
    return this.ids[this.#circle.ownerAt(positionOfBytes(block, at, length))];
  }

  /**
   * Returns `count` distinct nodes for a key, or all nodes if the ring has fewer than `count`. The first node is the
   * one that `pick` returns.
   */
  pickN(key: string, count: number): string[] {
    return this.#idsAt(positionOfString(key), count);
  }

  /** Works like `pickN`, for a key that is given as UTF-8 bytes. */
  pickNBytes(block: Block, at: number, length: number, count: number): string[] {
    return this.#idsAt(positionOfBytes(block, at, length), count);
  }

  /** Returns the fraction of all possible keys that belongs to each node. The fractions add up to 1. */
  shares(): Map<string, number> {
    const positions = this.#circle.positionsOfOwners();
    return new Map(this.ids.map((id, owner) => [id, positions[owner] / POSITIONS]));
  }

  #idsAt(position: number, count: number): string[] {
    if (!Number.isInteger(count) || count < 1) {
      throw new RangeError(`The count must be a positive integer, but is ${count}.`);
    }
    return this.#circle.ownersAt(position, count).map((owner) => this.ids[owner]);
  }
}

function positionOfString(key: string): number {
  const start = hashTagStart(key, 0, key.length);
  return murmur3Text(key, start, hashTagEnd(key, 0, key.length, start));
}

function positionOfBytes(block: Block, at: number, length: number): number {
  const start = hashTagStart(block.bytes, at, at + length);
  return murmur3(block, start, hashTagEnd(block.bytes, at, at + length, start) - start);
}
