/** Checks a collection that another node has sent, so that no operation on it can leave its bytes or run forever. It takes O(N). */
import type { Block } from '../base/index.js';
import { Collection } from './collection.js';
import {
  DEAD_BYTES_AT,
  EMPTY,
  FORMAT,
  FORMAT_AT,
  HASH_BITS,
  HEADER_BYTES,
  isKind,
  KIND_AT,
  Kind,
  LEFT,
  LONG,
  lengthBytes,
  MAX_SLOT_BITS,
  MIN_SLOT_BITS,
  NODE_BYTES,
  REMOVED,
  RIGHT,
  ROOT_AT,
  SIZE,
  SLOT_BITS_AT,
  SLOT_BYTES,
  USED_SLOTS_AT,
} from './format.js';
import { MAX_DEPTH, MAX_IMBALANCE } from './score-tree.js';

const collection = /* @__PURE__ */ new Collection();

export function isValidCollection(block: Block, at: number, length: number): boolean {
  const slotBits = block.bytes[at + SLOT_BITS_AT];
  if (length < HEADER_BYTES || block.bytes[at + FORMAT_AT] !== FORMAT || !isKind(block.bytes[at + KIND_AT]))
    return false;
  if (slotBits < MIN_SLOT_BITS || slotBits > MAX_SLOT_BITS) return false;
  const { firstRecord, end, kind } = collection.openBlock(block, at, length);
  const isLive = firstRecord <= end && end <= length ? liveRecords() : undefined;
  const isValid =
    isLive !== undefined && hasValidIndex(isLive) && (kind !== Kind.SORTED_SET || hasValidTree(isLive));
  collection.bytes.close();
  return isValid;
}

/** Returns an array that has 1 at the offset of each live record, or undefined if the records are malformed. */
function liveRecords(): Uint8Array | undefined {
  const { records, bytes, end } = collection;
  const isLive = new Uint8Array(end);
  let [count, deadBytes] = [0, 0];
  for (let record = collection.firstRecord; record < end; record = records.end) {
    if (!hasLengths(record)) return undefined;
    isLive[record] = records.read(record) ? 1 : 0;
    if (records.nameLength < 0 || records.valueLength < 0 || records.end > end) return undefined;
    if (isLive[record] === 1) count++;
    else deadBytes += records.end - record;
  }
  return count === collection.count && deadBytes === bytes.int32(DEAD_BYTES_AT) ? isLive : undefined;
}

function hasLengths(record: number): boolean {
  const { bytes, kind, end } = collection;
  let at = kind === Kind.SORTED_SET ? record + NODE_BYTES : record;
  for (let lengths = kind === Kind.HASH ? 2 : 1; lengths > 0; lengths--) {
    if (at >= end) return false;
    at += lengthBytes(bytes.uint8(at) & LONG);
  }
  return at <= end;
}

function hasValidIndex(isLive: Uint8Array): boolean {
  const { bytes, records, firstRecord } = collection;
  let [live, removed] = [0, 0];
  for (let at = HEADER_BYTES; at < firstRecord; at += SLOT_BYTES) {
    const word = bytes.int32(at);
    if (word === REMOVED) removed++;
    else if (isLive[word >>> HASH_BITS] === 1) live++;
    else if (word !== EMPTY) return false;
  }
  if (
    live !== collection.count ||
    live + removed !== bytes.int32(USED_SLOTS_AT) ||
    !collection.hasSlotsFor(0)
  )
    return false;
  for (let record = firstRecord; record < collection.end; record = records.end) {
    if (!records.read(record)) continue;
    if (collection.find(bytes.block, records.nameAt + bytes.shift, records.nameLength) !== record)
      return false;
  }
  return true;
}

function hasValidTree(isLive: Uint8Array): boolean {
  const { bytes, order } = collection;
  let previous = 0;
  /** Returns NaN if the subtree is invalid. */
  const weightOf = (node: number, depth: number): number => {
    if (node === 0) return 1;
    if (depth > MAX_DEPTH || isLive[node] !== 1 || Number.isNaN(order.scoreOf(node))) return Number.NaN;
    const left = weightOf(bytes.int32(node + LEFT), depth + 1);
    if (Number.isNaN(left) || (previous !== 0 && !order.precedes(previous, order.scoreOf(previous), node)))
      return Number.NaN;
    previous = node;
    const right = weightOf(bytes.int32(node + RIGHT), depth + 1);
    const isBalanced = left <= MAX_IMBALANCE * right && right <= MAX_IMBALANCE * left;
    return isBalanced && left + right === bytes.int32(node + SIZE) + 1 ? left + right : Number.NaN;
  };
  return weightOf(bytes.int32(ROOT_AT), 0) === collection.count + 1;
}
