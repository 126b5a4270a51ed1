/**
 * Orders the records of a sorted set by score, and then by name. It is a weight-balanced tree: every node has the size of its
 * subtree, which gives both its balance and its rank. All operations take O(log N) in the worst case.
 *
 * Source: Y. Hirai and K. Yamamoto, Balancing weight-balanced trees (2011).
 */
import type { ValueBytes } from '../store/index.js';
import { Kind, LEFT, RIGHT, ROOT_AT, SCORE, SIZE } from './format.js';
import { Records } from './records.js';

/** A subtree may weigh this many times as much as its sibling. Its weight is its size plus one. */
export const MAX_IMBALANCE = 3;
/** A double rotation is needed if the inner grandchild weighs this many times as much as the outer one. */
const DOUBLE_ROTATION = 2;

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
    this.#bytes.setInt32(ROOT_AT, this.#insert(this.#root, record, this.scoreOf(record)));
  }

  remove(record: number): void {
    this.#bytes.setInt32(ROOT_AT, this.#remove(this.#root, record, this.scoreOf(record)));
  }

  /** Replaces the tree with one of these records, which must be in order. */
  build(records: Int32Array): void {
    const subtree = (from: number, to: number): number => {
      if (from === to) return 0;
      const middle = (from + to) >>> 1;
      return this.#join(records[middle], subtree(from, middle), subtree(middle + 1, to), to - from);
    };
    this.#bytes.setInt32(ROOT_AT, subtree(0, records.length));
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

  /** Visits `count` records after skipping `first`, beginning with the lowest score or, if `isReversed`, with the highest. */
  forEach(first: number, count: number, isReversed: boolean, visit: (record: number) => void): void {
    if (count > 0) this.#forEach(this.#root, first, first + count, isReversed ? RIGHT : LEFT, visit);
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
    const [bytes, records] = [this.#bytes, this.#records];
    records.read(record);
    const { nameAt, nameLength } = records;
    records.read(other);
    const common = Math.min(nameLength, records.nameLength);
    let i = 0;
    while (i + 4 <= common && bytes.int32(nameAt + i) === bytes.int32(records.nameAt + i)) i += 4;
    for (; i < common; i++) {
      const difference = bytes.uint8(nameAt + i) - bytes.uint8(records.nameAt + i);
      if (difference !== 0) return difference < 0;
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

  /** Visits the ranks of a subtree from `from` to before `to`, counted from one of its sides. */
  #forEach(node: number, from: number, to: number, side: number, visit: (record: number) => void): void {
    if (node === 0) return;
    const child = this.#child(node, side);
    const rank = this.#sizeOf(child);
    if (from < rank) this.#forEach(child, from, to, side, visit);
    if (from <= rank && rank < to) visit(node);
    if (rank + 1 < to)
      this.#forEach(this.#child(node, opposite(side)), from - rank - 1, to - rank - 1, side, visit);
  }

  /** This method and those below return the new root of the subtree. */
  #insert(node: number, record: number, score: number): number {
    if (node === 0) return record;
    const side = this.precedes(record, score, node) ? LEFT : RIGHT;
    return this.#replaceChild(node, side, this.#insert(this.#child(node, side), record, score), 1);
  }

  #remove(node: number, record: number, score: number): number {
    if (node !== record) {
      const side = this.precedes(record, score, node) ? LEFT : RIGHT;
      return this.#replaceChild(node, side, this.#remove(this.#child(node, side), record, score), -1);
    }
    const left = this.#child(node, LEFT);
    const right = this.#child(node, RIGHT);
    if (left === 0 || right === 0) return left || right;
    let next = right;
    while (this.#child(next, LEFT) !== 0) next = this.#child(next, LEFT);
    const rest = this.#remove(right, next, this.scoreOf(next));
    return this.#replaceChild(this.#join(next, left, 0, this.#sizeOf(node)), RIGHT, rest, -1);
  }

  /** Links a child that has grown or shrunk by one record, and restores the balance. */
  #replaceChild(node: number, side: number, child: number, growth: number): number {
    const weight = this.#sizeOf(child) + 1;
    const size = this.#sizeOf(node) + growth;
    this.#bytes.setInt32(node + side, child);
    this.#bytes.setInt32(node + SIZE, size);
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
