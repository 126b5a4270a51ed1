/**
 * Records which entries of the near cache have which tags, so that invalidating a tag takes time only for the entries
 * that have it. Entries are identified by their slots (see near-cache.pure.ts).
 */
import { NO_TAGS } from '../../../engines/keys/tag-names.pure.js';
import { stringBytes } from '../../values/heap-bytes.pure.js';

/** The memory for an entry's list of tags, without the tags. */
const LIST_BYTES = 48;
/** The memory for one tag of an entry, in addition to its name: its place in the list, and its place in a Map or Set. */
const TAG_BYTES = 120;
/** The limit for the tags of all entries together. V8 allows twice as many elements in a Map or a Set. */
const MAX_TAGS = 2 ** 23;

/** Returns the memory that is needed to record the tags of one entry. */
export function tagsBytes(tags: readonly string[]): number {
  let bytes = tags.length === 0 ? 0 : LIST_BYTES;
  for (const tag of tags) bytes += TAG_BYTES + stringBytes(tag);
  return bytes;
}

export class TaggedSlots {
  /** Most tags belong to a single entry, and need no Set. */
  protected readonly slotsOf = new Map<string, number | Set<number>>();
  protected readonly tagsOf: (readonly string[])[] = [];
  protected count = 0;

  get isFull(): boolean {
    return this.count >= MAX_TAGS;
  }

  /** Records the tags of a slot that has none. */
  add(slot: number, tags: readonly string[]): void {
    if (tags.length === 0) return;
    while (this.tagsOf.length < slot) this.tagsOf.push(NO_TAGS);
    this.tagsOf[slot] = tags;
    this.count += tags.length;
    for (const tag of tags) {
      const slots = this.slotsOf.get(tag);
      if (slots === undefined || slots === slot) this.slotsOf.set(tag, slot);
      else if (typeof slots === 'number') this.slotsOf.set(tag, new Set([slots, slot]));
      else slots.add(slot);
    }
  }

  remove(slot: number): void {
    if (slot >= this.tagsOf.length) return;
    const tags = this.tagsOf[slot];
    this.tagsOf[slot] = NO_TAGS;
    this.count -= tags.length;
    for (const tag of tags) {
      const slots = this.slotsOf.get(tag);
      if (slots === slot) this.slotsOf.delete(tag);
      else if (typeof slots === 'object' && slots.delete(slot) && slots.size === 1)
        this.slotsOf.set(tag, slots.values().next().value as number);
    }
  }

  /** Returns the slots that have a tag. The result stays the same if slots are removed. */
  slotsWith(tag: string): readonly number[] {
    const slots = this.slotsOf.get(tag);
    if (slots === undefined) return NO_SLOTS;
    return typeof slots === 'number' ? [slots] : [...slots];
  }

  clear(): void {
    this.slotsOf.clear();
    this.tagsOf.length = 0;
    this.count = 0;
  }
}

const NO_SLOTS: readonly number[] = [];
