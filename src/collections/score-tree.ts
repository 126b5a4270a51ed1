/**
 * Orders the records of a sorted set by score, and then by name. It is a weight-balanced tree: every node has the size of its
 * subtree, which gives both its balance and its rank. Operations on one record take O(log N) in the worst case.
 *
 * Source: Y. Hirai and K. Yamamoto, Balancing weight-balanced trees (2011).
 */
import { Block } from '../base/index.js';
import type { ValueBytes } from '../store/index.js';
import { Kind, LEFT, NODE_BYTES, RIGHT, ROOT_AT, SCORE, SIZE } from './format.js';
import { Records } from './records.js';

/** A subtree may weigh this many times as much as its sibling. Its weight is its size plus one. */
export const MAX_IMBALANCE = 3;
/** A double rotation is needed if the inner grandchild weighs this many times as much as the outer one. */
const DOUBLE_ROTATION = 2;
const COMPARED_BYTES = 1024;
const compared = Block.ofLength(COMPARED_BYTES);
/** A balanced tree of the largest collection is less deep. */
export const MAX_DEPTH = 64;
/** The nodes on the way down from the root, the side on which the way leaves each of them, and their new sizes. */
const pathNodes = new Int32Array(MAX_DEPTH);
const pathSides = new Int32Array(MAX_DEPTH);
const pathSizes = new Int32Array(MAX_DEPTH);

export class ScoreTree {
  readonly #bytes: ValueBytes;
  readonly #records: Records;

  constructor(bytes: ValueBytes) {
    this.#bytes = bytes;
    this.#records = new Records(bytes);
    this.#records.kind = Kind.SORTED_SET;
  }

  scoreOf(record: number): number {
    return this.#bytes.float64(record + SCORE);
  }

  insert(record: number): void {
    this.#join(record, 0, 0, 1);
    this.#ascend(this.#descend(record, 1), record);
  }

  remove(record: number): void {
    this.#ascend(this.#descend(record, -1), this.#removeRoot(record));
  }

  /** Rebuilds the tree without its dead records. This takes O(N), and compares no names. */
  removeDead(): void {
    const live: number[] = [];
    const collect = (node: number): void => {
      if (node === 0) return;
      const isLive = this.#records.read(node);
      const right = this.#child(node, RIGHT);
      collect(this.#child(node, LEFT));
      if (isLive) live.push(node);
      collect(right);
    };
    collect(this.#root);
    const build = (from: number, to: number): number => {
      if (from === to) return 0;
      const middle = (from + to) >>> 1;
      return this.#join(live[middle], build(from, middle), build(middle + 1, to), to - from);
    };
    this.#bytes.setInt32(ROOT_AT, build(0, live.length));
  }

  /**
   * Corrects the links of records that were copied from another tree to a block of their own.
   *
   * @param moved Has the new offset of each record at its old offset divided by NODE_BYTES, and 0 everywhere else.
   */
  relink(source: ScoreTree, moved: Int32Array): void {
    const { view } = this.#bytes.block;
    view.setInt32(ROOT_AT, moved[(source.#root / NODE_BYTES) | 0], true);
    for (let i = 0; i < moved.length; i++) {
      const node = moved[i];
      if (node === 0) continue;
      view.setInt32(node + LEFT, moved[(view.getInt32(node + LEFT, true) / NODE_BYTES) | 0], true);
      view.setInt32(node + RIGHT, moved[(view.getInt32(node + RIGHT, true) / NODE_BYTES) | 0], true);
    }
  }

  /** Returns the number of records that precede this one. */
  rankOf(record: number): number {
    const score = this.scoreOf(record);
    return this.#countWhile((node) => node !== record && !this.precedes(record, score, node));
  }

  /** Returns the number of records with a lower score, and with `orEqual` also of those with this score. */
  countBelow(score: number, orEqual: boolean): number {
    return this.#countWhile((node) => (orEqual ? this.scoreOf(node) <= score : this.scoreOf(node) < score));
  }

  /** Returns `count` records after skipping `first`, beginning with the lowest score or, if `isReversed`, with the highest. */
  range(first: number, count: number, isReversed: boolean): number[] {
    const bytes = this.#bytes;
    const near = isReversed ? RIGHT : LEFT;
    const far = opposite(near);
    const records = new Array<number>(count);
    // The path holds the ancestors that are still to be returned.
    let depth = 0;
    let node = this.#root;
    for (let skipped = first; skipped > 0 && node !== 0; ) {
      const child = this.#child(node, near);
      const rank = this.#sizeOf(child);
      if (skipped <= rank) {
        pathNodes[depth++] = node;
        node = child;
      } else {
        skipped -= rank + 1;
        node = this.#child(node, far);
      }
    }
    for (let i = 0; i < count; i++) {
      for (; node !== 0; node = bytes.int32(node + near)) pathNodes[depth++] = node;
      const record = pathNodes[--depth];
      records[i] = record;
      node = bytes.int32(record + far);
    }
    return records;
  }

  /** @param score The score of `record`. */
  precedes(record: number, score: number, other: number): boolean {
    const otherScore = this.scoreOf(other);
    return score === otherScore ? this.#hasLowerName(record, other) : score < otherScore;
  }

  get #root(): number {
    return this.#bytes.int32(ROOT_AT);
  }

  #child(node: number, side: number): number {
    return this.#bytes.int32(node + side);
  }

  #sizeOf(node: number): number {
    return node === 0 ? 0 : this.#bytes.int32(node + SIZE);
  }

  #join(node: number, left: number, right: number, size: number): number {
    this.#bytes.setInt32(node + LEFT, left);
    this.#bytes.setInt32(node + RIGHT, right);
    this.#bytes.setInt32(node + SIZE, size);
    return node;
  }

  #hasLowerName(record: number, other: number): boolean {
    const bytes = this.#bytes;
    const records = this.#records;
    records.read(record);
    const { nameAt, nameLength } = records;
    records.read(other);
    const common = Math.min(nameLength, records.nameLength);
    // The names may lie in different fragments, so one of them is copied instead of reading both in turn.
    for (let done = 0; done < common; done += COMPARED_BYTES) {
      const length = Math.min(COMPARED_BYTES, common - done);
      bytes.read(nameAt + done, length, compared, 0);
      const { view } = bytes.span(records.nameAt + done, length);
      const { at } = bytes;
      let i = 0;
      while (i + 4 <= length && compared.view.getInt32(i, true) === view.getInt32(at + i, true)) i += 4;
      for (; i < length; i++) {
        const difference = compared.bytes[i] - view.getUint8(at + i);
        if (difference !== 0) return difference < 0;
      }
    }
    return nameLength < records.nameLength;
  }

  #countWhile(isBelow: (node: number) => boolean): number {
    let count = 0;
    for (let node = this.#root; node !== 0; ) {
      const side = isBelow(node) ? RIGHT : LEFT;
      if (side === RIGHT) count += this.#sizeOf(this.#child(node, LEFT)) + 1;
      node = this.#child(node, side);
    }
    return count;
  }

  /** Notes the path to the place of a record, corrects the sizes along it, and returns its length. */
  #descend(record: number, growth: 1 | -1): number {
    const bytes = this.#bytes;
    const score = this.scoreOf(record);
    let depth = 0;
    for (let node = this.#root; node !== 0 && node !== record; depth++) {
      const block = bytes.span(node, NODE_BYTES);
      const { view } = block;
      const { at } = bytes;
      const size = view.getInt32(at + SIZE, true) + growth;
      const nodeScore = view.getFloat64(at + SCORE, true);
      // The processor cannot predict the side, so it is computed without a branch.
      let side = RIGHT * +(score > nodeScore);
      let child = view.getInt32(at + side, true);
      // A node that spans two fragments was read from a copy.
      if (block === bytes.block) view.setInt32(at + SIZE, size, true);
      else bytes.setInt32(node + SIZE, size);
      if (score === nodeScore && !this.#hasLowerName(record, node)) {
        side = RIGHT;
        child = this.#child(node, RIGHT);
      }
      pathNodes[depth] = node;
      pathSides[depth] = side;
      pathSizes[depth] = size;
      node = child;
    }
    return depth;
  }

  /** Attaches a subtree at the end of the path, and restores the balance from there up to the root. */
  #ascend(length: number, subtree: number): void {
    this.#attach(length, subtree);
    let childSize = this.#sizeOf(subtree);
    for (let depth = length - 1; depth >= 0; depth--) {
      const node = pathNodes[depth];
      const balanced = this.#balance(node, pathSizes[depth], pathSides[depth], childSize);
      if (balanced !== node) this.#attach(depth, balanced);
      childSize = pathSizes[depth];
    }
  }

  #attach(depth: number, node: number): void {
    this.#bytes.setInt32(depth === 0 ? ROOT_AT : pathNodes[depth - 1] + pathSides[depth - 1], node);
  }

  /** This method and those below return the new root of the subtree. */
  #removeRoot(node: number): number {
    const left = this.#child(node, LEFT);
    const right = this.#child(node, RIGHT);
    if (left === 0 || right === 0) return left || right;
    let next = right;
    while (this.#child(next, LEFT) !== 0) next = this.#child(next, LEFT);
    const rest = this.#removeFirst(right);
    const size = this.#sizeOf(node) - 1;
    return this.#balance(this.#join(next, left, rest, size), size, RIGHT, this.#sizeOf(rest));
  }

  #removeFirst(node: number): number {
    const left = this.#child(node, LEFT);
    const right = this.#child(node, RIGHT);
    if (left === 0) return right;
    const size = this.#sizeOf(node) - 1;
    const rest = this.#removeFirst(left);
    return this.#balance(this.#join(node, rest, right, size), size, LEFT, this.#sizeOf(rest));
  }

  /** Restores the balance after the child on one side has grown or shrunk by a record. */
  #balance(node: number, size: number, side: number, childSize: number): number {
    const weight = childSize + 1;
    const otherWeight = size + 1 - weight;
    if (weight > MAX_IMBALANCE * otherWeight) return this.#rebalance(node, side);
    return otherWeight > MAX_IMBALANCE * weight ? this.#rebalance(node, opposite(side)) : node;
  }

  #rebalance(node: number, heavySide: number): number {
    const child = this.#child(node, heavySide);
    const inner = this.#sizeOf(this.#child(child, opposite(heavySide))) + 1;
    const outer = this.#sizeOf(this.#child(child, heavySide)) + 1;
    if (inner >= DOUBLE_ROTATION * outer)
      this.#bytes.setInt32(node + heavySide, this.#lift(child, opposite(heavySide)));
    return this.#lift(node, heavySide);
  }

  /** Rotates a child into the place of its parent. */
  #lift(node: number, side: number): number {
    const child = this.#child(node, side);
    const moved = this.#child(child, opposite(side));
    const size = this.#sizeOf(node);
    this.#bytes.setInt32(node + side, moved);
    this.#bytes.setInt32(node + SIZE, size - this.#sizeOf(child) + this.#sizeOf(moved));
    this.#bytes.setInt32(child + opposite(side), node);
    this.#bytes.setInt32(child + SIZE, size);
    return child;
  }
}

function opposite(side: number): number {
  return side === LEFT ? RIGHT : LEFT;
}

/** Corrects the links of a record after all records of its tree have moved by the same distance. */
export function shiftLinks(view: DataView, record: number, shift: number): void {
  const left = view.getInt32(record + LEFT, true);
  const right = view.getInt32(record + RIGHT, true);
  view.setInt32(record + LEFT, left && left + shift, true);
  view.setInt32(record + RIGHT, right && right + shift, true);
}
