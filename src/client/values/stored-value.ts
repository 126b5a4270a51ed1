/**
 * Encodes values for the node, and decodes them. Both are also done on a miss, so that it returns the same as a hit.
 *
 * A stored value that the serializer cannot read counts as missing if a cache has stored it; otherwise another program
 * has stored it with SET, and its text is returned. Caches store a load time of at least 1 ms; SET removes it. Counters
 * have no load time either, and consist of decimal digits with any serializer.
 */
import type { CacheContext } from '../cache-context.js';
import type { ResolvedLoadOptions } from '../call-options.js';
import type { Answer, CounterOptions, Payload } from '../drivers/engine.js';
import { ClientError } from '../errors.js';
import { refreshLeadMs } from '../load/early-refresh.pure.js';
import type { Loaded } from '../load/run-loader.js';
import { JsonCloner } from '../near/json-cloner.pure.js';
import type { NearValue } from '../near/near-values.js';
import { noteCacheError } from '../report-errors.js';
import { tagNames } from '../tag-names.js';
import { isThenable } from '../watched-promise.js';
import { asRead, jsonSerializer, ownData, type Serializer, textOf, Unreadable } from './serializer.js';
import { structuredSerializer } from './structured-serializer.js';

const INTEGER = /^(0|-?[1-9]\d*)$/;
/** The length of the smallest safe integer. */
const MAX_INTEGER_CHARS = 17;

/** A decoded value with several readers, none of which may see what another one changes. */
export interface Stored extends NearValue {
  /** The value for one more reader: a clone, unless it is frozen. After `isLast`, the value is not used again. */
  forReader(isLast?: boolean): unknown;
}

/** A primitive value, or one that the engine has parsed from JSON. */
class Parsed implements Stored {
  readonly value: unknown;
  readonly data = undefined;
  isFrozen = false;

  constructor(value: unknown) {
    this.value = value;
  }

  forReader(isLast = false): unknown {
    const { value } = this;
    if (isLast || this.isFrozen || typeof value !== 'object' || value === null) return value;
    return JsonCloner.of(value)?.copy() ?? structuredClone(value);
  }
}

/** A value with its stored form. The first reader gets the value, and the others decode their own. */
class Decoded implements Stored {
  readonly value: unknown;
  readonly data: string | Uint8Array;
  isFrozen = false;
  readonly #serializer: Serializer;
  #isTaken = false;

  /** Throws if the serializer cannot decode the data. */
  constructor(data: string | Uint8Array, serializer: Serializer) {
    this.value = serializer.decode(ownData(data));
    this.data = data;
    this.#serializer = serializer;
  }

  forReader(): unknown {
    if (this.#isTaken && !this.isFrozen) return this.#serializer.decode(ownData(this.data));
    this.#isTaken = true;
    return this.value;
  }
}

/** Our own serializers store an integer as its decimal digits, and are checked for what they lose. */
export function isBuiltIn(serializer: Serializer): boolean {
  return serializer === jsonSerializer || serializer === structuredSerializer;
}

/** Undefined: the value was stored by a cache, and cannot be read by this one. */
export function readAnswer(context: CacheContext, answer: Answer): Stored | undefined {
  const { value, loadMs } = answer;
  if (context.decodes && value !== undefined) {
    const data = value as string | Uint8Array;
    const counter = loadMs === 0 ? integerIn(data) : undefined;
    try {
      const decoded = new Decoded(data, context.serializer);
      return counter === undefined || isPassedThrough(decoded.value, counter) ? decoded : new Parsed(counter);
    } catch {
      return loadMs > 0 ? undefined : new Parsed(counter ?? textOf(data));
    }
  }
  if (!(value instanceof Unreadable)) return new Parsed(value);
  return loadMs > 0 ? undefined : new Parsed(value.text);
}

/** The integer that an answer contains, with its stored form. Undefined for any other value. */
export function decodeInteger(context: CacheContext, answer: Answer): CounterOptions['decoded'] {
  const value = readAnswer(context, answer)?.value;
  const data = answer.value as string | Uint8Array;
  const digits = value === undefined ? undefined : integerIn(data);
  const integer = digits !== undefined && isPassedThrough(value, digits) ? digits : value;
  return Number.isSafeInteger(integer) ? { data, value: integer as number } : undefined;
}

/** True if the serializer returns the digits of an integer unchanged. It has no numbers, and its users expect none. */
function isPassedThrough(value: unknown, integer: number): boolean {
  return (typeof value === 'string' || value instanceof Uint8Array) && textOf(value) === String(integer);
}

function integerIn(data: string | Uint8Array): number | undefined {
  const text = data.length <= MAX_INTEGER_CHARS ? textOf(data) : '';
  return INTEGER.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : undefined;
}

export function unreadableError({ serializer }: CacheContext, key: string, { value }: Answer): ClientError {
  let cause: unknown;
  if (value instanceof Unreadable) cause = value.cause;
  else {
    try {
      serializer.decode(ownData(value as string | Uint8Array));
    } catch (error) {
      cause = error;
    }
  }
  const message = `The stored value of '${key}' is treated as missing, because the ${serializer.name} serializer cannot decode it: ${sentenceOf(cause)}`;
  return new ClientError('VALUE', message, { cause });
}

/** Returns the message of a serializer's error, ending with a full stop. */
function sentenceOf(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  return /[.?!]$/.test(message) ? message : `${message}.`;
}

export function noteUnreadable(context: CacheContext, key: string, answer: Answer): void {
  noteCacheError(context, 'read', key, unreadableError(context, key, answer));
}

export function storedAs({ serializer }: CacheContext, { data, isAbsent }: Payload): Stored {
  return isAbsent ? new Parsed(undefined) : new Decoded(asRead(serializer, data), serializer);
}

export interface Encoded {
  readonly stored: Stored;
  readonly payload: Payload;
}

/** Encodes a loaded value, and decodes it as a hit would. Throws a ClientError VALUE if that fails. */
export function encodeLoaded(
  context: CacheContext,
  key: string,
  loaded: Loaded,
  freshMs: number,
  options: ResolvedLoadOptions,
): Encoded {
  const { serializer } = context;
  const { value, isAbsent, loadMs, tags } = loaded;
  const keptMs = Math.max(options.staleWhileRevalidateMs, options.staleIfErrorMs);
  context.longestMs = Math.max(context.longestMs, loaded.ttlMs + keptMs);
  let stored: Stored;
  let data: string | Uint8Array;
  try {
    if (isThenable(value)) throw new TypeError('The value is a promise. Is an await missing?');
    // Other programs read `null` where nothing was found.
    data = serializer.encode(isAbsent ? null : value);
    if (typeof data !== 'string' && !(data instanceof Uint8Array))
      throw new TypeError('Its encode method must return a string or a Uint8Array.');
    // The value may wait before it is sent, and the serializer or the application may reuse the bytes.
    data = ownData(data);
    stored = isAbsent ? new Parsed(undefined) : new Decoded(asRead(serializer, data), serializer);
  } catch (cause) {
    const why = sentenceOf(cause);
    const remedy =
      serializer === jsonSerializer && why.includes('BigInt')
        ? ' Use `structuredSerializer` to store bigints.'
        : '';
    const message = `The ${serializer.name} serializer cannot encode the value of '${key}': ${why}${remedy}`;
    throw new ClientError('VALUE', message, { cause });
  }
  // 0 would say that no cache has stored the value.
  const leadMs = Math.max(1, Math.ceil(refreshLeadMs(loadMs, freshMs)));
  if (isBuiltIn(serializer) && !isAbsent) context.losses.stored(key, value);
  const names = tagNames(context.prefix, tags);
  return {
    stored,
    payload: { data, ttlMs: freshMs + keptMs, freshMs, loadMs: leadMs, isAbsent, tags: names },
  };
}
