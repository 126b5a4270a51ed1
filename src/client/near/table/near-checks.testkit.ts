/**
 * Checks that the structures of the near cache agree with each other, and throws an InvariantError if they do not. The
 * members in brackets are `protected`, which TypeScript lets a test read in this way.
 */
import { assert } from '../../../base/index.js';
import { stringBytes } from '../../values/heap-bytes.pure.js';
import {
  CELL_SAMPLES,
  type HotKeyDetector,
  MAX_CANDIDATES,
  MAX_HOT_KEYS,
} from '../policy/hot-key-detector.pure.js';
import { ENTRY_BYTES, type NearCache } from './near-cache.pure.js';
import { MAX_NODES, type NearStamps } from './near-race-guard.pure.js';
import type { TaggedSlots } from './tagged-slots.pure.js';

/** Returns the keys, starting with the most recently used one. */
export function newestFirst<H extends {}>(near: NearCache<H>): string[] {
  return Array.from(near['order'].newestFirst(), (slot) => near['keys'][slot] as string);
}

export function verifyNearCache<H extends {}>(near: NearCache<H>): void {
  const [index, order, sizes] = [near['index'], near['order'], near['sizes']];
  const usedSlots = near.size + near['flushed'];
  verifyStamps(near['stamps']);
  verifyTags(near['tagged'], (slot) => sizes[slot] > 0);
  let bytes = near['fixedBytes'];
  let linked = 0;
  let flushed = 0;
  const entriesOfNode = new Uint32Array(MAX_NODES);
  for (const slot of order.newestFirst()) {
    linked++;
    bytes += sizes[slot];
    const key = near['keys'][slot];
    assert(
      key !== undefined && index.get(key) === slot,
      `The key in slot ${slot} is not indexed under that slot.`,
    );
    assert(near['handles'][slot] !== undefined, `Slot ${slot} has no handle.`);
    assert(
      sizes[slot] >= ENTRY_BYTES + stringBytes(key),
      `The size of slot ${slot} does not include its key and overhead.`,
    );
    const refreshAt = near['refreshAts'][slot];
    assert(
      near['dueAts'][slot] <= refreshAt && refreshAt <= near['freshEnds'][slot],
      `The times of slot ${slot} are out of order.`,
    );
    if (near['isFlushed'](slot)) flushed++;
    else entriesOfNode[near['nodes'][slot]]++;
  }
  assert(linked === usedSlots && index.size === usedSlots, 'The LRU list, the index and the size disagree.');
  const isWithin = bytes === near.bytes && bytes <= near.stats().maxBytes;
  assert(isWithin, `The entries use ${bytes} bytes, which differs from the counter or exceeds the limit.`);
  assert(flushed === near['flushed'], 'The count of flushed entries is wrong.');
  const isCounted = near['entriesOfNode'].every((count, node) => count === entriesOfNode[node]);
  assert(isCounted, 'The count of entries per node is wrong.');
  for (const column of ['dueAts', 'refreshAts', 'freshEnds', 'sizes', 'nodes', 'needsLoad'] as const)
    assert(near[column].length === order.slots + 1, 'An array does not have one element per slot.');
  assert(
    sizes.filter((size) => size > 0).length === usedSlots,
    'A free slot has a size, or a used slot has none.',
  );
  for (const held of [near['keys'], near['handles']]) {
    assert(held.length === order.highest + 1, 'An array does not end at the highest used slot.');
    assert(
      held.filter((one) => one !== undefined).length === usedSlots,
      'A free slot still holds a key or a handle.',
    );
  }
}

export function verifyStamps(stamps: NearStamps): void {
  const last = stamps.draw();
  const isPast = (event: number): boolean => event <= last;
  assert(
    stamps['ofBucket'].every(isPast) && stamps['ofNode'].every(isPast) && isPast(stamps['ofAll']),
    `A recorded event has a higher number than the latest event, ${last}.`,
  );
}

export function verifyHotKeys(detector: HotKeyDetector): void {
  const [hot, candidates] = [detector.all(), detector['candidates']];
  assert(hot.length <= MAX_HOT_KEYS, 'There are too many hot keys.');
  assert(candidates.size <= MAX_CANDIDATES, 'There are too many candidates.');
  assert(
    detector['cells'].every((samples) => samples <= CELL_SAMPLES),
    'A cell has counted more samples than its limit.',
  );
  for (const { key } of hot) assert(!candidates.has(key), 'A hot key is also a candidate.');
}

function verifyTags(tagged: TaggedSlots, isUsed: (slot: number) => boolean): void {
  const tagsOf = tagged['tagsOf'];
  let count = 0;
  for (const [slot, tags] of tagsOf.entries()) {
    count += tags.length;
    assert(tags.length === 0 || isUsed(slot), `The free slot ${slot} has tags.`);
    for (const tag of tags) assert(tagged.slotsWith(tag).includes(slot), `A tag lacks the slot ${slot}.`);
  }
  assert(count === tagged['count'], 'The count of tags is wrong.');
  for (const tag of tagged['slotsOf'].keys())
    for (const slot of tagged.slotsWith(tag))
      assert(tagsOf[slot].includes(tag), `The slot ${slot} is listed under a tag that it lacks.`);
}
