/**
 * Which shard owns each of the 16,384 hash slots. A topology has ordered ranges without gaps, where neighbors differ,
 * so equal tables have equal ranges.
 */
import { assert, SLOT_COUNT } from '../base/index.js';
import type { SlotRange, Topology } from './topology.js';

/** Owners fit into 16 bits. */
export const MAX_SHARD_ID = 65_535;

/** The slots from `first` to `last`, both included. */
export type SlotSpan = Pick<SlotRange, 'first' | 'last'>;

export function slotCount(ranges: readonly SlotSpan[]): number {
  return ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);
}

/** Returns the slots that a shard owns. */
export function slotsOf({ slots }: Topology, shard: number): SlotRange[] {
  return slots.filter((range) => range.shard === shard);
}

/** Returns whether the shard owns a slot in `after` that it did not own in `before`. */
export function gainsSlots(before: Topology, after: Topology, shard: number): boolean {
  return before.slots !== after.slots && !new SlotSet(slotsOf(before, shard)).hasAll(slotsOf(after, shard));
}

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

/** A set of slots. It has one bit for each slot, so that it stays in the CPU's cache. */
export class SlotSet {
  readonly #bits = new Int32Array(SLOT_COUNT / 32);

  constructor(ranges: readonly SlotSpan[]) {
    for (const { first, last } of ranges)
      for (let slot = first; slot <= last; slot++) this.#bits[slot >>> 5] |= 1 << slot;
  }

  has(slot: number): boolean {
    return (this.#bits[slot >>> 5] & (1 << slot)) !== 0;
  }

  hasAll(ranges: readonly SlotSpan[]): boolean {
    return ranges.every(({ first, last }) => {
      for (let slot = first; slot <= last; slot++) if (!this.has(slot)) return false;
      return true;
    });
  }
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
