/**
 * Consistent hashing over independent nodes: every client with the same ids and weights, in any order, picks the same
 * node for a key. examples/consistent-hashing.py does the same in Python.
 *
 *   vnode `number` of a node   stands at   murmur3(number + '#' + id)      number: 0 to weight * 3072 - 1, in decimal
 *   a key                      stands at   murmur3(hash tag, or the key)   and belongs to the next vnode clockwise
 *
 * - A new node only takes keys, and a removed one gives each of its keys to the second node of `pickN`.
 * - The largest share is at most 1.10 times the mean, by weight, for 3 to 100 nodes with weights from 1.
 *
 * A node that is down must stay in the list. Otherwise its keys would move, and come back later with values deleted
 * meanwhile. Cost: 18 KB for a node of weight 1. A pick allocates nothing.
 */
import { type Block, hashTagEnd, hashTagStart } from '../../../base/index.js';
import { type Circle, murmur3, murmur3Text, POSITIONS } from '../../../topology/index.js';
import { type RingNode, resolveNodes } from './ring-nodes.pure.js';
import { hashedVnodes } from './virtual-nodes.pure.js';

export class HashRing {
  /** Sorted. */
  readonly ids: readonly string[];
  readonly #circle: Circle;

  /** 1 to 1024 nodes with different ids. Throws RingNodesError, which lists all problems. */
  constructor(nodes: readonly RingNode[]) {
    const resolved = resolveNodes(nodes);
    this.ids = Object.freeze(resolved.map(({ id }) => id));
    this.#circle = hashedVnodes(resolved);
  }

  get vnodes(): number {
    return this.#circle.points;
  }

  pick(key: string): string {
    return this.ids[this.#circle.ownerAt(positionOfText(key))];
  }

  /** `pick` for a key as UTF-8. */
  pickBytes(block: Block, at: number, length: number): string {
    return this.ids[this.#circle.ownerAt(positionOfBytes(block, at, length))];
  }

  /** `count` different nodes for copies of the key, or all if there are fewer. The first is the one of `pick`. */
  pickN(key: string, count: number): string[] {
    return this.#idsAt(positionOfText(key), count);
  }

  /** `pickN` for a key as UTF-8. */
  pickNBytes(block: Block, at: number, length: number, count: number): string[] {
    return this.#idsAt(positionOfBytes(block, at, length), count);
  }

  /** Each node's share of all possible keys; the sum is 1. */
  shares(): Map<string, number> {
    const positions = this.#circle.positionsOfOwners();
    return new Map(this.ids.map((id, owner) => [id, positions[owner] / POSITIONS]));
  }

  #idsAt(position: number, count: number): string[] {
    if (!Number.isInteger(count) || count < 1) {
      throw new RangeError(`count is ${count}: give an integer from 1 on`);
    }
    return this.#circle.ownersAt(position, count).map((owner) => this.ids[owner]);
  }
}

function positionOfText(key: string): number {
  const start = hashTagStart(key, 0, key.length);
  return murmur3Text(key, start, hashTagEnd(key, 0, key.length, start));
}

function positionOfBytes(block: Block, at: number, length: number): number {
  const start = hashTagStart(block.bytes, at, at + length);
  return murmur3(block, start, hashTagEnd(block.bytes, at, at + length, start) - start);
}
