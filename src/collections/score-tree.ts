/**
 * Orders the records of a sorted set by score, and then by name. It is a weight-balanced tree: every node has the size of its
 * subtree, which gives both its balance and its rank. All operations take O(log N) in the worst case.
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
    this.#bytes.setInt32(ROOT_AT, this.#change(this.#root, record, this.scoreOf(record), 1));
  }

  remove(record: number): void {
    this.#bytes.setInt32(ROOT_AT, this.#change(this.#root, record, this.scoreOf(record), -1));
  }

  /**
   * Corrects the links of records that were copied from another tree.
   *
   * @param moved Has the new offset of each record at its old offset divided by NODE_BYTES, and 0 everywhere else.
   */
  relink(source: ScoreTree, moved: Int32Array): void {
    const bytes = this.#bytes;
    bytes.setInt32(ROOT_AT, moved[(source.#root / NODE_BYTES) | 0]);
    for (let i = 0; i < moved.length; i++) {
      const node = moved[i];
      if (node === 0) continue;
      bytes.setInt32(node + LEFT, moved[(this.#child(node, LEFT) / NODE_BYTES) | 0]);
      bytes.setInt32(node + RIGHT, moved[(this.#child(node, RIGHT) / NODE_BYTES) | 0]);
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

  /** Visits the ranks of a subtree from `from` to before `to`, counted from one of its sides. */
  #forEach(node: number, from: number, to: number, side: number, visit: (record: number) => void): void {
    if (from <= 0 && to >= this.#sizeOf(node)) {
      this.#forAll(node, side, visit);
      return;
    }
    const child = this.#child(node, side);
    const rank = this.#sizeOf(child);
    if (from < rank) this.#forEach(child, from, to, side, visit);
    if (from <= rank && rank < to) visit(node);
    if (rank + 1 < to)
      this.#forEach(this.#child(node, opposite(side)), from - rank - 1, to - rank - 1, side, visit);
  }

  #forAll(root: number, side: number, visit: (record: number) => void): void {
    const bytes = this.#bytes;
    for (let node = root; node !== 0; ) {
      const { view } = bytes.span(node, SIZE);
      const before = view.getInt32(bytes.at + side, true);
      const after = view.getInt32(bytes.at + opposite(side), true);
      if (before !== 0) this.#forAll(before, side, visit);
      visit(node);
      node = after;
    }
  }

  /** Inserts or removes a record. This method and those below return the new root of the subtree. */
  #change(node: number, record: number, score: number, growth: 1 | -1): number {
    if (node === 0) return record;
    if (node === record) return this.#removeRoot(node);
    // Each access may have to find another fragment of the value, so the whole node is read at once.
    const { view } = this.#bytes.span(node, NODE_BYTES);
    const { at } = this.#bytes;
    const left = view.getInt32(at + LEFT, true);
    const right = view.getInt32(at + RIGHT, true);
    const size = view.getInt32(at + SIZE, true) + growth;
    const nodeScore = view.getFloat64(at + SCORE, true);
    this.#bytes.setInt32(node + SIZE, size);
    const side = (score === nodeScore ? this.#hasLowerName(record, node) : score < nodeScore) ? LEFT : RIGHT;
    const child = side === LEFT ? left : right;
    const childSize = this.#sizeOf(child) + growth;
    const newChild = this.#change(child, record, score, growth);
    if (newChild !== child) this.#bytes.setInt32(node + side, newChild);
    return this.#balance(node, size, side, childSize);
  }

  #removeRoot(node: number): number {
    const left = this.#child(node, LEFT);
    const right = this.#child(node, RIGHT);
    if (left === 0 || right === 0) return left || right;
    let next = right;
    while (this.#child(next, LEFT) !== 0) next = this.#child(next, LEFT);
    const rest = this.#change(right, next, this.scoreOf(next), -1);
    const size = this.#sizeOf(node) - 1;
    return this.#balance(this.#join(next, left, rest, size), size, RIGHT, this.#sizeOf(rest));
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
