/**
 * Counters that follow the rules of other cached values. Unlike with INCRBY, a counter that is stale starts again from 0,
 * and a new counter gets its lifetime and its tags in the same step.
 */
import { Block, byteString, writeByteString } from '../base/index.js';
import type { Ref } from './layout.js';
import type { LoadLeases } from './load-leases.js';
import type { Store } from './store.js';

const INTEGER = /^(0|-?[1-9]\d*)$/;
/** The length of the smallest safe integer. */
const MAX_DIGITS = 17;
const digits = Block.ofLength(MAX_DIGITS);

export interface Increment {
  readonly by: number;
  /** For a counter that has no lifetime yet, in ms since the epoch; 0: never. */
  readonly expiry: number;
  /** If true, no new counter is started. */
  readonly mustExist?: boolean | undefined;
  /** For a new counter. */
  readonly tags?: readonly Block[] | undefined;
  /** Values with a load time were written by a serializer, and are not decimal digits even if they look so. */
  readonly isEncoded?: boolean | undefined;
  /** Such a value, and the integer that it stands for. It is replaced by digits, and loses its load time. */
  readonly decoded?: { readonly data: Block; readonly value: number } | undefined;
}

export type IncrementOutcome = number | 'missing' | 'not an integer' | 'too large';

/** Returns the sum, which is a safe integer. The key must not hold a collection. The caller reports the change. */
export function incrementCounter(
  store: Store,
  leases: LoadLeases,
  db: number,
  key: Block,
  at: number,
  length: number,
  increment: Increment,
): IncrementOutcome {
  const { by, expiry, tags } = increment;
  const ref = store.find(db, key, at, length);
  const isNew = ref === 0 || store.isAbsent(ref) || store.isStale(ref);
  if (isNew && increment.mustExist) return 'missing';
  const count = isNew ? 0 : countOf(store, ref, increment);
  const sum = count + by;
  if (!Number.isSafeInteger(count) || !Number.isSafeInteger(sum)) return 'not an integer';
  const text = String(sum);
  writeByteString(digits, 0, text);
  if (isNew) {
    const counter = {
      value: digits,
      at: 0,
      length: text.length,
      expiry,
      freshUntil: 0,
      loadMs: 0,
      isAbsent: false,
      tags,
    };
    return leases.put(db, key, at, length, counter) === 'accepted' ? sum : 'too large';
  }
  const resized = store.valueLength(ref) === text.length ? ref : store.resizeValue(ref, text.length);
  if (resized === 0) return 'too large';
  store.writeValue(resized, 0, digits, 0, text.length);
  if (expiry !== 0 && store.expiry(resized) === 0) store.setExpiry(resized, expiry);
  return sum;
}

/** NaN if the value is not an integer. */
function countOf(store: Store, ref: Ref, increment: Increment): number {
  if (increment.isEncoded && store.loadMs(ref) > 0) return decodedCount(store, ref, increment);
  const length = store.valueLength(ref);
  if (length > MAX_DIGITS) return Number.NaN;
  store.copyValue(ref, 0, length, digits, 0);
  const text = byteString(digits, 0, length);
  return INTEGER.test(text) ? Number(text) : Number.NaN;
}

/** NaN unless the entry has the value that the client has decoded. */
function decodedCount(store: Store, ref: Ref, { decoded }: Increment): number {
  if (decoded === undefined) return Number.NaN;
  return store.hasValue(ref, decoded.data, 0, decoded.data.bytes.length) ? decoded.value : Number.NaN;
}
