/**
 * BITFIELD: integers of 1 to 64 bits at any bit offset of a string.
 *
 *   offset 7, u5 = 23:   |0000000 1|0111 0000|
 *
 * All operations are parsed before the first is executed. BigInts keep 64-bit integers and their overflow exact.
 */
import type { CommandName, Request } from '../../../resp/index.js';
import { MAX_VALUE_BYTES, type Ref, type Store } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { errors, fail } from '../errors.js';
import { MAX_INT64 } from './decimal.js';
import { changedPart, findString, growValue, locateKey, notify, readString, scratch } from './values.js';

export const bitfieldHandlers = {
  bitfield: (session, request) => run(session, request, false),
  bitfield_ro: (session, request) => run(session, request, true),
} satisfies Partial<Record<CommandName, Handler>>;

const kinds = ['GET', 'SET', 'INCRBY'] as const;
const overflowRules = ['WRAP', 'SAT', 'FAIL'] as const;
type OverflowRule = (typeof overflowRules)[number];

interface Operation {
  readonly kind: (typeof kinds)[number];
  readonly signed: boolean;
  readonly bits: number;
  readonly offset: number;
  readonly operand: bigint;
  readonly overflow: OverflowRule;
}

/** Touched at most by a field of 64 bits. */
const FIELD_BYTES = 9;
/** Fields that are further apart than this, on average, are sent to replicas one by one. */
const FAR_APART_BYTES = 1024;

function run(session: CommandSession, request: Request, readOnly: boolean): undefined {
  const operations = parse(request);
  if (typeof operations === 'string') return fail(session, operations);
  let endBit = 0;
  for (const { kind, offset, bits } of operations) {
    if (kind !== 'GET') endBit = Math.max(endBit, offset + bits);
  }
  if (endBit === 0) {
    const ref = readString(session, request, 1);
    if (ref !== undefined) replyAll(session, request, operations, ref, 0, false);
    return;
  }
  if (readOnly) return fail(session, errors.bitfieldReadOnly);
  const length = Math.ceil(endBit / 8);
  const found = findString(session, request, 1);
  if (found === undefined) return;
  const grows = found === 0 || length > session.node.store.valueLength(found);
  const ref = grows ? growValue(session, request, found, length, errors.bitOffset) : found;
  if (ref !== 0) replyAll(session, request, operations, ref, found, grows);
}

function replyAll(
  session: CommandSession,
  request: Request,
  operations: readonly Operation[],
  ref: Ref,
  before: Ref,
  grew: boolean,
): void {
  const { out, node } = session;
  const written: Operation[] = [];
  out.array(operations.length);
  for (const operation of operations) {
    const old = readField(node.store, ref, operation);
    if (operation.kind === 'GET') {
      out.bigInteger(old);
      continue;
    }
    const fresh = fit(wantedValue(old, operation), operation);
    if (fresh === undefined) {
      out.nil();
      continue;
    }
    out.bigInteger(operation.kind === 'SET' ? old : fresh);
    if (fresh === old) continue;
    writeField(node.store, ref, operation, fresh);
    written.push(operation);
  }
  if (grew || written.length > 0) reportChange(session, request, before, ref, written);
  // Redis does not notify clients of a value that only grew.
  if (written.length > 0) notify(session, request, 1, 'setbit');
}

/** Reports the written fields, so that what replicas receive depends on their number and not on the size of the value. */
function reportChange(
  session: CommandSession,
  request: Request,
  before: Ref,
  ref: Ref,
  written: readonly Operation[],
): void {
  let first = session.node.store.valueLength(ref);
  let end = 0;
  for (const field of written) {
    first = Math.min(first, firstByteOf(field));
    end = Math.max(end, endByteOf(field));
  }
  // Each part repeats the key.
  if (before === 0 || end - first <= written.length * (FAR_APART_BYTES + request.lengths[1])) {
    changedPart(session, request, before, ref, first, Math.max(0, end - first));
    return;
  }
  for (const field of written) {
    // Reporting a change may move or evict the entry.
    const current = locateKey(session, request, 1);
    const at = firstByteOf(field);
    if (current !== 0) changedPart(session, request, before, current, at, endByteOf(field) - at);
  }
}

function firstByteOf({ offset }: Operation): number {
  return Math.floor(offset / 8);
}

function endByteOf({ offset, bits }: Operation): number {
  return Math.ceil((offset + bits) / 8);
}

function parse(request: Request): Operation[] | string {
  const operations: Operation[] = [];
  let overflow: OverflowRule = 'WRAP';
  for (let i = 2; i < request.count; ) {
    const left = request.count - i - 1;
    if (request.is(i, 'OVERFLOW') && left >= 1) {
      const rule = overflowRules.find((one) => request.is(i + 1, one));
      if (rule === undefined) return errors.bitfieldOverflow;
      overflow = rule;
      i += 2;
      continue;
    }
    const kind = kinds.find((one) => request.is(i, one));
    const words = kind === 'GET' ? 2 : 3;
    if (kind === undefined || left < words) return errors.syntax;
    const type = typeAt(request, i + 1);
    if (type === undefined) return errors.bitfieldType;
    const offset = fieldOffset(request.text(i + 2), type.bits);
    if (offset === undefined) return errors.bitOffset;
    const operand = kind === 'GET' ? 0n : request.bigInteger(i + 3);
    if (operand === undefined) return errors.notInteger;
    operations.push({ kind, ...type, offset, operand, overflow });
    i += words + 1;
  }
  return operations;
}

/** Replies cannot represent more than `i64` and `u63`. */
function typeAt(request: Request, i: number): { signed: boolean; bits: number } | undefined {
  const match = /^([iu])([1-9]\d?)$/.exec(request.text(i));
  if (!match) return undefined;
  const signed = match[1] === 'i';
  const bits = Number(match[2]);
  return bits <= (signed ? 64 : 63) ? { signed, bits } : undefined;
}

/** In bits; `#n` counts in fields. */
function fieldOffset(text: string, bits: number): number | undefined {
  const inFields = text.startsWith('#');
  const digits = inFields ? text.slice(1) : text;
  if (!/^(?:0|[1-9]\d{0,18})$/.test(digits) || BigInt(digits) > MAX_INT64) return undefined;
  // Redis does not check for overflow.
  const offset = inFields ? BigInt.asIntN(64, BigInt(digits) * BigInt(bits)) : BigInt(digits);
  return offset >= 0n && offset < BigInt(MAX_VALUE_BYTES) * 8n ? Number(offset) : undefined;
}

/** For an unsigned field, Redis takes a negative number as a large one. */
function wantedValue(old: bigint, { kind, signed, operand }: Operation): bigint {
  if (kind === 'INCRBY') return old + operand;
  return signed ? operand : BigInt.asUintN(64, operand);
}

/** `undefined` if it does not fit and the overflow rule is FAIL. */
function fit(value: bigint, { kind, signed, bits, overflow }: Operation): bigint | undefined {
  const min = signed ? -(1n << BigInt(bits - 1)) : 0n;
  const max = signed ? (1n << BigInt(bits - 1)) - 1n : (1n << BigInt(bits)) - 1n;
  if (value >= min && value <= max) return value;
  if (overflow === 'FAIL') return undefined;
  // Redis subtracts in 64 bits, so far smaller values count as too large.
  const wrapped = kind === 'SET' && max - value > MAX_INT64;
  if (overflow === 'SAT') return value > max || wrapped ? max : min;
  return signed ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value);
}

function readField(store: Store, ref: Ref, { signed, bits, offset }: Operation): bigint {
  const window = loadWindow(store, ref, Math.floor(offset / 8));
  const shift = BigInt(FIELD_BYTES * 8 - (offset % 8) - bits);
  const field = window >> shift;
  return signed ? BigInt.asIntN(bits, field) : BigInt.asUintN(bits, field);
}

function writeField(store: Store, ref: Ref, { bits, offset }: Operation, value: bigint): void {
  const at = Math.floor(offset / 8);
  const shift = BigInt(FIELD_BYTES * 8 - (offset % 8) - bits);
  const mask = ((1n << BigInt(bits)) - 1n) << shift;
  const window = (loadWindow(store, ref, at) & ~mask) | (BigInt.asUintN(bits, value) << shift);
  scratch.view.setBigUint64(0, BigInt.asUintN(64, window >> 8n));
  scratch.bytes[FIELD_BYTES - 1] = Number(window & 0xffn);
  store.writeValue(ref, at, scratch, 0, Math.min(FIELD_BYTES, store.valueLength(ref) - at));
}

/** Nine bytes as one big-endian number, with zeros after the end of the value. */
function loadWindow(store: Store, ref: Ref, at: number): bigint {
  scratch.bytes.fill(0, 0, FIELD_BYTES);
  const length = ref === 0 ? 0 : Math.min(FIELD_BYTES, store.valueLength(ref) - at);
  if (length > 0) store.copyValue(ref, at, length, scratch, 0);
  return (scratch.view.getBigUint64(0) << 8n) | BigInt(scratch.bytes[FIELD_BYTES - 1]);
}
