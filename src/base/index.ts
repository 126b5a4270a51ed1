export { addressText, BUS_PORT_OFFSET, type HostPort, MAX_PORT, splitAddress } from './address.js';
export { assert, InvariantError } from './assert.js';
export { Backoff, type BackoffShape, backoffMs, DoublingPauses } from './backoff.js';
export { Block, byteString, copyBytes, equalBytes, isUint8Array, writeByteString } from './block.js';
export { BoundedMap } from './bounded-map.js';
export {
  BYTE_SIZE_FORMS,
  type ByteSize,
  type ByteUnit,
  byteCount,
  formatBytes,
  parseBytes,
} from './byte-size.js';
export { CoarseClock } from './coarse-clock.js';
export {
  DURATION_FORMS,
  type Duration,
  type DurationUnit,
  durationMs,
  formatDurationUs,
  parseDurationUs,
  wholeDurationUs,
} from './duration.js';
export { FollowingClock, unfaked } from './fake-timers.js';
export { hashTagEnd, hashTagStart } from './hash-tag.js';
export { HolderClock } from './holder-clock.js';
export { KeyHash } from './key-hash.js';
export { keySlot, SLOT_COUNT, textSlot } from './key-slot.js';
export { LinkedList, type ListEntry } from './linked-list.js';
export { nearestName } from './nearest-name.js';
export { ownText } from './own-text.js';
export { Random, type RandomSource } from './random.js';
export { DEFAULT_READ_LEASE_MS, READ_LEASE_MS, ReadLease } from './read-lease.js';
export { readableBytes, readableCount, readableSeconds, readableShare } from './readable.js';
export { ShortLivedMap } from './short-lived-map.js';
export { SlotIndex } from './slot-index.js';
export { SlotOrder } from './slot-order.js';
export { NOT_IN_WHEEL, TimerWheel, WheelEntry, type WheelItem, type WheelShape } from './timer-wheel.js';
