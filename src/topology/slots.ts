/**
 * Which shard owns each of the 16,384 hash slots. A topology has ordered ranges without gaps, where neighbors differ,
 * so equal tables have equal ranges.
 */
import { assert, SLOT_COUNT } from '../base/index.js';
import type { SlotRange } from './topology.js';

/** Owners fit into 16 bits. Ids are never reused: enough for a new shard every hour for seven years. */
export const MAX_SHARD_ID = 65_535;

export function slotOwners(ranges: readonly SlotRange[]): Uint16Array {
  const owners = new Uint16Array(SLOT_COUNT);
  let next = 0;
  for (const { first, last, shard } of ranges) {
    assert(
      first === next && last >= first && last < SLOT_COUNT,
      'ranges of slots are in order, without gaps',
    );
    owners.fill(shard, first, last + 1);
    next = last + 1;
  }
  assert(next === SLOT_COUNT, 'ranges of slots are all slots');
  return owners;
}

/** The shortest list of ranges. */
export function slotRanges(owners: Uint16Array): SlotRange[] {
  const ranges: SlotRange[] = [];
  let first = 0;
  for (let slot = 1; slot <= owners.length; slot++) {
    if (slot < owners.length && owners[slot] === owners[first]) continue;
    ranges.push({ first, last: slot - 1, shard: owners[first] });
    first = slot;
  }
  return ranges;
}

export class SlotTable {
  readonly #owners: Uint16Array;
  readonly #ranges: readonly SlotRange[];

  constructor(ranges: readonly SlotRange[]) {
    this.#owners = slotOwners(ranges);
    this.#ranges = ranges;
  }

  ownerOf(slot: number): number {
    assert(slot >= 0 && slot < SLOT_COUNT, 'a slot is one of the table');
    return this.#owners[slot];
  }

  rangesOf(shard: number): SlotRange[] {
    return this.#ranges.filter((range) => range.shard === shard);
  }
}
