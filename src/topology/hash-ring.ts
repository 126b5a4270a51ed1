/**
 * A consistent hash ring with 2^32 positions. A position belongs to the owner of the next point clockwise. If two
 * points are equal, the one with the smaller owner wins. Owners are numbered from 0, and positions are passed as int32.
 *
 * Each point takes 6 bytes, and a lookup is a binary search.
 */
import { assert } from '../base/index.js';

export const POSITIONS = 2 ** 32;

/** While points are sorted, an owner takes 10 of the 53 bits of a number, its position 32. */
export const MAX_OWNERS = 1024;

export class Circle {
  readonly #positions: Uint32Array;
  readonly #owners: Uint16Array;
  readonly #ownerCount: number;

  /** Position and owner of each point, in any order. The circle takes over the arrays and sorts them. */
  constructor(positions: Uint32Array, owners: Uint16Array, ownerCount: number) {
    assert(positions.length > 0 && positions.length === owners.length, 'a circle has points with owners');
    assert(ownerCount <= MAX_OWNERS, 'owners fit beside a position');
    const sorted = new Float64Array(positions.length);
    for (let i = 0; i < sorted.length; i++) {
      assert(owners[i] < ownerCount, 'every point has one of the owners');
      sorted[i] = positions[i] * MAX_OWNERS + owners[i];
    }
    sorted.sort();
    for (let i = 0; i < sorted.length; i++) {
      positions[i] = Math.floor(sorted[i] / MAX_OWNERS);
      owners[i] = sorted[i] % MAX_OWNERS;
    }
    this.#positions = positions;
    this.#owners = owners;
    this.#ownerCount = ownerCount;
  }

  get points(): number {
    return this.#positions.length;
  }

  ownerAt(position: number): number {
    return this.#owners[this.#pointAt(position)];
  }

  /** The first `count` different owners clockwise from the position, or all if there are fewer. */
  ownersAt(position: number, count: number): number[] {
    const found: number[] = [];
    const isFound = new Uint8Array(this.#ownerCount);
    let point = this.#pointAt(position);
    for (let left = this.#owners.length; left > 0 && found.length < count; left--) {
      const owner = this.#owners[point];
      if (isFound[owner] === 0) {
        isFound[owner] = 1;
        found.push(owner);
      }
      point = point + 1 === this.#owners.length ? 0 : point + 1;
    }
    return found;
  }

  /** Number of positions per owner. */
  positionsOfOwners(): Float64Array {
    const sums = new Float64Array(this.#ownerCount);
    let previous = this.#positions[this.#positions.length - 1] - POSITIONS;
    for (let i = 0; i < this.#positions.length; i++) {
      sums[this.#owners[i]] += this.#positions[i] - previous;
      previous = this.#positions[i];
    }
    return sums;
  }

  #pointAt(position: number): number {
    const positions = this.#positions;
    const wanted = position >>> 0;
    let low = 0;
    let high = positions.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (positions[middle] < wanted) low = middle + 1;
      else high = middle;
    }
    return low === positions.length ? 0 : low;
  }
}
