import { Block, keySlot } from '#layers/base';
import type { SlotSpan, Topology } from '#layers/topology';

/** Runs use only a few keys, and look their slots up all the time. */
const slots = new Map<string, number>();

/** For ASCII keys. */
export function slotOf(key: string): number {
  let slot = slots.get(key);
  if (slot === undefined) {
    const block = Block.of(key);
    slot = keySlot(block, 0, block.bytes.length);
    slots.set(key, slot);
  }
  return slot;
}

export function rangeOf<R extends SlotSpan>(ranges: readonly R[], slot: number): R | undefined {
  return ranges.find(({ first, last }) => first <= slot && slot <= last);
}

export function isInRanges(ranges: readonly SlotSpan[], key: string): boolean {
  return rangeOf(ranges, slotOf(key)) !== undefined;
}

/** Returns the shard that owns the slot of the key. */
export function ownerOf(topology: Topology | undefined, key: string): number | undefined {
  return rangeOf(topology?.slots ?? [], slotOf(key))?.shard;
}
