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
  protected readonly positions: Uint32Array;
  protected readonly owners: Uint16Array;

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
    this.positions = positions;
    this.owners = owners;
  }

  ownerAt(position: number): number {
    return this.owners[this.#pointAt(position)];
  }

  #pointAt(position: number): number {
    const positions = this.positions;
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
