/**
 * Reads arguments. If one is wrong, an error reply is written, and `undefined` or false returned.
 *
 * Integers beyond 2^53 - 1 become the nearest number with the same effect. Where a reply could show the difference, as
 * for counters, the caller reads a bigint.
 */
import { GlobPattern, MAX_TEXT_BYTES, type Request } from '../../resp/index.js';
import { DATABASE_COUNT } from '../../store/index.js';
import type { CommandSession } from '../dispatch/command-node.js';
import { MAX_INT64, MIN_INT64 } from './data/decimal.js';
import { errors, fail, invalidExpireTime, textTooLong } from './errors.js';

const MAX_INT32 = 2 ** 31 - 1;
const MIN_INT32 = -(2 ** 31);

export function integerArgument(
  session: CommandSession,
  request: Request,
  i: number,
  error: string = errors.notInteger,
): number | undefined {
  const value = request.integer(i);
  if (value !== undefined) return value;
  const big = request.bigInteger(i);
  if (big !== undefined) return big > 0n ? Number.MAX_SAFE_INTEGER : -Number.MAX_SAFE_INTEGER;
  return fail(session, error);
}

export function integerAtLeast(
  session: CommandSession,
  request: Request,
  i: number,
  least: number,
  error: string,
): number | undefined {
  const value = integerArgument(session, request, i, error);
  return value !== undefined && value < least ? fail(session, error) : value;
}

export function textsFrom(request: Request, from: number): string[] {
  return Array.from({ length: request.count - from }, (_, i) => request.text(from + i));
}

/** Whether the arguments from `from` on are short enough to be strings. */
export function textsFit(
  session: CommandSession,
  request: Request,
  from: number,
  what: 'channel' | 'pattern',
  to = request.count,
): boolean {
  for (let i = from; i < to; i++) {
    const length = request.lengths[i];
    if (length <= MAX_TEXT_BYTES) continue;
    session.out.error(textTooLong(what, length));
    return false;
  }
  return true;
}

export function patternArgument(
  session: CommandSession,
  request: Request,
  i: number,
  ignoreCase = false,
): GlobPattern | undefined {
  if (!textsFit(session, request, i, 'pattern', i + 1)) return undefined;
  return new GlobPattern(request.block, request.starts[i], request.lengths[i], ignoreCase);
}

/** The last range that was read, as the client gave it, or made absolute by `clampRange`. */
export const range = { start: 0, end: 0 };

export function rangeArguments(session: CommandSession, request: Request, i: number): boolean {
  const start = integerArgument(session, request, i);
  if (start === undefined) return false;
  const end = integerArgument(session, request, i + 1);
  if (end === undefined) return false;
  range.start = start;
  range.end = end;
  // Both ends were clamped to the same number, so their order would be lost.
  const isClamped = start === end && start === -Number.MAX_SAFE_INTEGER;
  if (isClamped && (request.bigInteger(i) ?? 0n) > (request.bigInteger(i + 1) ?? 0n)) range.end = start - 1;
  return true;
}

/** Whether both ends are negative and in the wrong order. Redis then returns an empty result at once. */
export function rangeIsBackward(): boolean {
  return range.start < 0 && range.end < 0 && range.start > range.end;
}

/** Makes `range` absolute. Returns false if it is empty within `length` items. */
export function clampRange(length: number): boolean {
  let { start, end } = range;
  if (start < 0) start = Math.max(0, start + length);
  if (end < 0) end = Math.max(0, end + length);
  if (end >= length) end = length - 1;
  range.start = start;
  range.end = end;
  return start <= end;
}

/** `error` replaces both errors of Redis. */
export function int32Argument(
  session: CommandSession,
  request: Request,
  i: number,
  error?: string,
): number | undefined {
  const value = integerArgument(session, request, i, error);
  if (value === undefined || (value >= MIN_INT32 && value <= MAX_INT32)) return value;
  return fail(
    session,
    error ?? `ERR value is out of range, value must between ${MIN_INT32} and ${MAX_INT32}`,
  );
}

export function databaseArgument(session: CommandSession, request: Request, i: number): number | undefined {
  const db = int32Argument(session, request, i);
  if (db === undefined || isDatabase(db)) return db;
  return fail(session, errors.databaseRange);
}

export function isDatabase(db: number): boolean {
  return db >= 0 && db < DATABASE_COUNT;
}

export const TimeUnit = { SECONDS: 1000, MILLISECONDS: 1 } as const;
export type TimeUnit = (typeof TimeUnit)[keyof typeof TimeUnit];

/** Returns ms since the epoch, later than `after`. `base`: now, or 0 if the argument is a point in time. */
export function expiryArgument(
  session: CommandSession,
  request: Request,
  i: number,
  unit: TimeUnit,
  base: number,
  command: string,
  after = Number.NEGATIVE_INFINITY,
): number | undefined {
  const expiry = expiryAt(request, i, unit, base);
  if (expiry === undefined) return fail(session, errors.notInteger);
  return expiry === OVERFLOW || expiry <= after ? fail(session, invalidExpireTime(command)) : expiry;
}

const OVERFLOW = Number.POSITIVE_INFINITY;
/** The largest double that fits into a signed 64-bit integer. */
const MAX_EXPIRY = 2 ** 63 - 1024;

/** `undefined`: no integer; OVERFLOW: more than 64 bits. */
function expiryAt(request: Request, i: number, unit: TimeUnit, base: number): number | undefined {
  const value = request.integer(i);
  // 2^53 seconds and any base are less than 2^63 ms.
  if (value !== undefined) return value * unit + base;
  const big = request.bigInteger(i);
  if (big === undefined) return undefined;
  const ms = big * BigInt(unit);
  if (ms < MIN_INT64 || ms + BigInt(base) > MAX_INT64) return OVERFLOW;
  return Math.min(Number(ms) + base, MAX_EXPIRY);
}
