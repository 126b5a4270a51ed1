/** Strings as bits: bit 0 is the highest bit of the first byte. Only BITOP builds its whole result in memory. */
import { Block } from '../../../base/index.js';
import type { CommandName, Request } from '../../../resp/index.js';
import type { Ref, Store } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { TimeLimit } from '../../dispatch/time-limit.js';
import { clampRange, integerArgument, range, rangeArguments, rangeIsBackward } from '../arguments.js';
import { errors, fail } from '../errors.js';
import { bitOffset, countBits, firstBit } from './bit-ranges.js';
import {
  changed,
  changedPart,
  findString,
  growValue,
  locateKey,
  notify,
  putBytes,
  readString,
  refuse,
  SCRATCH_BYTES,
  scratch,
} from './values.js';

export const bitHandlers = {
  setbit(session, request) {
    const { out, node } = session;
    const offset = bitOffset(request, 2);
    if (offset === undefined) return out.error(errors.bitOffset);
    const on = integerArgument(session, request, 3, errors.bitValue);
    if (on === undefined) return;
    if (on !== 0 && on !== 1) return out.error(errors.bitValue);
    const { store } = node;
    const at = Math.floor(offset / 8);
    const found = findString(session, request, 1);
    if (found === undefined) return;
    const grows = found === 0 || at >= store.valueLength(found);
    const ref = grows ? growValue(session, request, found, at + 1, errors.bitOffset) : found;
    if (ref === 0) return;
    store.copyValue(ref, at, 1, scratch, 0);
    const bit = 0x80 >> (offset % 8);
    const was = (scratch.bytes[0] & bit) === 0 ? 0 : 1;
    if (was !== on) {
      scratch.bytes[0] ^= bit;
      store.writeValue(ref, at, scratch, 0, 1);
    } else {
      store.touch(ref);
    }
    if (grows || was !== on) {
      changedPart(session, request, found, ref, at, 1);
      notify(session, request, 1, 'setbit');
    }
    out.integer(was);
  },

  getbit(session, request) {
    const { out, node } = session;
    const offset = bitOffset(request, 2);
    if (offset === undefined) return out.error(errors.bitOffset);
    const ref = readString(session, request, 1);
    if (ref === undefined) return;
    const at = Math.floor(offset / 8);
    if (ref === 0 || at >= node.store.valueLength(ref)) return out.integer(0);
    node.store.copyValue(ref, at, 1, scratch, 0);
    out.integer((scratch.bytes[0] & (0x80 >> (offset % 8))) === 0 ? 0 : 1);
  },

  bitcount(session, request) {
    const { out, node } = session;
    const ref = readString(session, request, 1);
    if (ref === undefined) return;
    if (ref === 0) return out.integer(0);
    const bits = node.store.valueLength(ref) * 8;
    if (request.count === 2) return out.integer(countBits(node.store, ref, 0, bits - 1));
    if (request.count !== 4 && request.count !== 5) return out.error(errors.syntax);
    if (!rangeArguments(session, request, 2)) return;
    // Redis checks this before the unit.
    if (rangeIsBackward()) return out.integer(0);
    const unit = request.count === 5 ? unitArgument(session, request, 4) : BYTE;
    if (unit === 0) return;
    out.integer(clampRange(bits / unit) ? countBits(node.store, ref, firstOf(unit), lastOf(unit)) : 0);
  },

  bitpos(session, request) {
    const { out } = session;
    const bit = integerArgument(session, request, 2);
    if (bit === undefined) return;
    if (bit !== 0 && bit !== 1) return out.error(errors.bitArgument);
    const ref = readString(session, request, 1);
    if (ref === undefined) return;
    // A missing key counts as endless zeros.
    if (ref === 0) out.integer(bit === 0 ? 0 : -1);
    else if (request.count > 6) out.error(errors.syntax);
    else replyBitPosition(session, request, ref, bit);
  },

  bitop(session, request) {
    const operation = OPERATIONS.find((one) => request.is(1, one));
    if (operation === undefined) return session.out.error(errors.syntax);
    if (operation === 'NOT' && request.count !== 4) return session.out.error(errors.bitopNotKeys);
    const result = combine(session, request, operation);
    if (result === undefined) return;
    const length = result.bytes.length;
    if (length > 0) {
      if (!putBytes(session, request, 2, result, 0, length, 0)) return refuse(session, request, 2);
      changed(session, request, 2);
      notify(session, request, 2, 'set');
    } else {
      const old = locateKey(session, request, 2);
      if (old !== 0) {
        session.node.store.remove(old);
        changed(session, request, 2);
        notify(session, request, 2, 'del');
      }
    }
    session.out.integer(length);
  },
} satisfies Partial<Record<CommandName, Handler>>;

const BIT = 1;
const BYTE = 8;

function firstOf(unit: number): number {
  return range.start * unit;
}

function lastOf(unit: number): number {
  return range.end * unit + unit - 1;
}

/** Returns 0 after an error reply. */
function unitArgument(session: CommandSession, request: Request, i: number): number {
  if (request.is(i, 'BIT')) return BIT;
  if (request.is(i, 'BYTE')) return BYTE;
  session.out.error(errors.syntax);
  return 0;
}

function replyBitPosition(session: CommandSession, request: Request, ref: Ref, bit: number): void {
  const { store } = session.node;
  const bits = store.valueLength(ref) * 8;
  const endGiven = request.count >= 5;
  let unit = BYTE;
  range.start = 0;
  range.end = Number.MAX_SAFE_INTEGER;
  if (request.count >= 4) {
    const start = integerArgument(session, request, 3);
    if (start === undefined) return;
    if (request.count === 6) unit = unitArgument(session, request, 5);
    if (unit === 0) return;
    const end = endGiven ? integerArgument(session, request, 4) : Number.MAX_SAFE_INTEGER;
    if (end === undefined) return;
    range.start = start;
    range.end = end;
  }
  const found = clampRange(bits / unit) ? firstBit(store, ref, bit, firstOf(unit), lastOf(unit)) : -1;
  // Endless zeros follow the value, unless the request has an end.
  if (found < 0 && bit === 0 && !endGiven && range.start <= range.end) session.out.integer(bits);
  else session.out.integer(found);
}

const OPERATIONS = ['AND', 'OR', 'XOR', 'NOT'] as const;
type Operation = (typeof OPERATIONS)[number];

/** As long as the longest source; shorter ones are padded with zeros. Returns undefined after an error reply. */
function combine(session: CommandSession, request: Request, operation: Operation): Block | undefined {
  const { store } = session.node;
  const limit = new TimeLimit(session);
  let length = 0;
  for (let i = 3; i < request.count; i++) {
    const ref = readString(session, request, i);
    if (ref === undefined) return undefined;
    if (ref !== 0) length = Math.max(length, store.valueLength(ref));
  }
  const result = Block.ofLength(length);
  const first = locateKey(session, request, 3);
  if (first !== 0) store.copyValue(first, 0, store.valueLength(first), result, 0);
  if (operation === 'NOT') for (let i = 0; i < length; i++) result.bytes[i] = ~result.bytes[i];
  for (let i = 4; i < request.count; i++) {
    if (limit.isReachedAfter(length))
      return fail(session, limit.error('BITOP', 'Combine fewer keys at once.'));
    mergeValue(store, locateKey(session, request, i), operation, result);
  }
  return result;
}

function mergeValue(store: Store, ref: Ref, operation: Operation, result: Block): void {
  const length = ref === 0 ? 0 : store.valueLength(ref);
  for (let at = 0; at < length; at += SCRATCH_BYTES) {
    const count = Math.min(SCRATCH_BYTES, length - at);
    store.copyValue(ref, at, count, scratch, 0);
    merge(result, at, count, operation);
  }
  if (operation === 'AND') result.bytes.fill(0, length);
}

function merge(result: Block, at: number, count: number, operation: Operation): void {
  const target = result.view;
  const source = scratch.view;
  let i = 0;
  for (; i <= count - 4; i += 4) {
    const word = apply(operation, target.getInt32(at + i, true), source.getInt32(i, true));
    target.setInt32(at + i, word, true);
  }
  for (; i < count; i++)
    target.setUint8(at + i, apply(operation, target.getUint8(at + i), source.getUint8(i)));
}

function apply(operation: Operation, a: number, b: number): number {
  if (operation === 'AND') return a & b;
  return operation === 'OR' ? a | b : a ^ b;
}
