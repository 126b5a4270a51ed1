/**
 * Encodes values for the server, and decodes the values that the server returns. A freshly loaded value goes through
 * both steps, so that a miss returns the same result as a hit. For plain data, the default serializer does both in one pass.
 *
 * If the serializer cannot decode some data, the outcome depends on who stored that data. The load time (`loadMs`)
 * tells the cases apart. A cache always stores a load time of at least 1 ms with a value, while a plain SET leaves it
 * at 0.
 *
 * - If a cache stored the data, presumably with another serializer, the key is treated as missing.
 * - If another program stored it with SET, the data is returned as a string.
 * - Counters have no load time either. They are stored as decimal digits, regardless of the serializer.
 *
 * A value that the schema of a part rejects is treated as missing too, whoever stored it.
 */

import { type BoundedMap, isUint8Array } from '../../base/index.js';
import {
  type Answer,
  asRead,
  asStored,
  CacheSerializer,
  ClientError,
  type CounterOptions,
  dataToString,
  isThenable,
  jsonSerializer,
  ownData,
  type Payload,
  type Serializer,
  tagNames,
  Unreadable,
} from '../../engines/index.js';
import { refreshLeadMs } from '../freshness/early-refresh.pure.js';
import { type GracePeriods, retainedMs } from '../freshness/stale-values.pure.js';
import type { Reporter } from '../observe/reporter.js';
import { replacing } from './class-ids.js';
import { cloneJson } from './json-cloner.pure.js';
import { type JsonTemplate, markedTemplateOf, templateOf } from './json-template.js';
import { hasMark } from './marks.js';
import {
  checksValues,
  pickVersion,
  versionIn,
  versionOf,
  withoutVersion,
  withVersion,
} from './part-versions.js';
import type { ReadValue } from './read-value.pure.js';
import { fits, mismatchOf, type Schema } from './schema.js';
import { structuredSerializer } from './structured-serializer.js';
import { writeStructured } from './structured-writer.js';
import type { TagRoom } from './tag-room.js';
import { ValueProblem } from './unstorable.js';
import type { ValueLosses } from './value-losses.js';

/** How one cache encodes and decodes its values. */
export interface ValueCodec {
  /** The `prefix` option of the cache, which is part of the names of its tags. */
  readonly prefix: string;
  readonly tagRoom: TagRoom;
  readonly serializer: Serializer;
  /** True for a serializer of the application. The engine then returns values in serialized form, and the cache decodes them. */
  readonly decodes: boolean;
  /** It exists only for `jsonSerializer`. */
  readonly losses: ValueLosses | undefined;
  /** For each key whose value had an unknown class, the IDs in that value. The next value of the key shows what they mean. */
  readonly unknownClasses: BoundedMap<string, readonly string[]>;
  readonly reporter: Reporter;
  /**
   * The longest lifetime that this cache has given to any value. It includes the period in which the value may be
   * served stale.
   */
  longestMs: number;
}

const INTEGER = /^(0|-?[1-9]\d*)$/;
/** The length of Number.MIN_SAFE_INTEGER as a decimal string. */
const MAX_INTEGER_CHARS = 17;
/** A template makes further clones cheap, but takes about as long to create as one or two clones without it. */
const CLONES_BEFORE_TEMPLATE = 3;
/** Such a template is dropped as soon as its readers have their clones, so the limit can be high. */
const MAX_TEMPLATE_BYTES = 16 * 1024 ** 2;

/**
 * Says whether a reader needs its own clone of a value. 'exclusive' means that no other reader will follow, so no clone
 * is needed. 'shared' means that other readers may follow.
 */
export type ValueUse = 'shared' | 'exclusive';

/** A value that is about to be stored. */
export interface NewValue {
  /** It is undefined if the loader found nothing. */
  readonly value: unknown;
  /** True if the loader returned `ctx.notFound()`, so that the absence of a value is stored. */
  readonly isAbsent: boolean;
  readonly ttlMs: number;
  readonly loadMs: number;
  readonly tags: readonly string[];
  /** The time until the deadline of the value (see load/deadline-tags.pure.ts). It also limits the grace periods. */
  readonly leftMs?: number;
}

/** A decoded value that several callers read. If one reader modifies its result, the others must not see the change. */
export interface Stored extends ReadValue {
  /** The version of the part that has stored the value. */
  readonly version?: string | undefined;
  /**
   * Returns the value to give to a reader. The result is a clone, unless the value is frozen or `use` is 'exclusive'.
   */
  forReader(use?: ValueUse): unknown;
}

/** Makes the clones of one value, and switches to a template if many readers need one. */
class Clones {
  readonly #clone: () => object;
  readonly #createTemplate: (clone: object, maxBytes: number) => JsonTemplate | undefined;
  #count = 0;
  #template: JsonTemplate | undefined;

  constructor(clone: () => object, createTemplate = templateOf) {
    this.#clone = clone;
    this.#createTemplate = createTemplate;
  }

  next(): unknown {
    if (this.#template !== undefined) return this.#template.copy();
    const clone = this.#clone();
    if (++this.#count === CLONES_BEFORE_TEMPLATE)
      this.#template = this.#createTemplate(clone, MAX_TEMPLATE_BYTES);
    return clone;
  }
}

/** What the engine returns for marked data. The cache decodes that itself, because it keeps the text in order to make clones. */
class MarkedText {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A primitive value, or a value that the engine has already parsed from JSON. */
class Parsed implements Stored {
  readonly value: unknown;
  readonly data = undefined;
  isFrozen = false;
  #clones: Clones | undefined;

  constructor(value: unknown) {
    this.value = value;
  }

  forReader(use: ValueUse = 'shared'): unknown {
    const { value } = this;
    if (use === 'exclusive' || this.isFrozen || typeof value !== 'object' || value === null) return value;
    this.#clones ??= clonesOfJson(value);
    return this.#clones.next();
  }
}

/** Split out of `forReader` so that a read without a clone allocates no closure. */
function clonesOfJson(value: object): Clones {
  return new Clones(() => cloneJson(value));
}

/**
 * A value together with its encoded data. The first reader gets the value, and each later one a clone from the data.
 */
class Decoded implements Stored {
  readonly data: string | Uint8Array;
  readonly version: string | undefined;
  isFrozen = false;
  readonly #serializer: Serializer;
  #value: unknown;
  #isDecoded: boolean;
  #isTaken = false;
  #clones: Clones | undefined;

  /**
   * Throws if the serializer cannot decode the data.
   *
   * @param clone See `Written`. It spares the first reader the decoding.
   */
  constructor(data: string | Uint8Array, serializer: Serializer, clone?: unknown) {
    this.version = versionIn(data);
    this.data = withoutVersion(data, this.version);
    this.#serializer = serializer;
    this.#isDecoded = clone === undefined;
    this.#value = this.#isDecoded ? serializer.decode(ownData(this.data)) : clone;
  }

  /** The near cache must not keep the strings of a loader, because a slice of a string keeps the whole string in memory. */
  get value(): unknown {
    if (!this.#isDecoded) this.#value = this.#serializer.decode(this.data);
    this.#isDecoded = true;
    return this.#value;
  }

  forReader(): unknown {
    if (this.#isTaken && !this.isFrozen) return this.#clone();
    this.#isTaken = true;
    return this.#value;
  }

  #clone(): unknown {
    const serializer = this.#serializer;
    if (!isBuiltIn(serializer) || typeof this.#value !== 'object' || this.#value === null)
      return serializer.decode(ownData(this.data));
    const text = this.data as string;
    this.#clones ??= new Clones(
      () => serializer.decode(text) as object,
      (clone, maxBytes) => builtInTemplateOf(clone, text, maxBytes),
    );
    return this.#clones.next();
  }
}

/** Returns true for the built-in serializers. They store plain data as JSON, and therefore integers as decimal digits. */
export function isBuiltIn(serializer: Serializer): boolean {
  return serializer === jsonSerializer || serializer === structuredSerializer;
}

/** Returns true if a value is a result of `JSON.parse`. `data` is that of its `ReadValue`. */
export function isPlainJson(serializer: Serializer, data: ReadValue['data']): boolean {
  return isBuiltIn(serializer) && (data === undefined || !hasMark(data as string));
}

/** Returns the template of a value that a built-in serializer has decoded. `data` is that of its `ReadValue`. */
export function builtInTemplateOf(
  value: object,
  data: ReadValue['data'],
  maxBytes: number,
): JsonTemplate | undefined {
  return typeof data === 'string' && hasMark(data)
    ? markedTemplateOf(data, maxBytes)
    : templateOf(value, maxBytes);
}

/** Returns the serializer with which the engine decodes the values in its replies. It parses only plain JSON. */
export function engineSerializerOf(serializer: Serializer): Serializer {
  if (!isBuiltIn(serializer)) return asStored(serializer);
  const decode = (data: string | Uint8Array): unknown =>
    hasMark(data as string) ? new MarkedText(data as string) : jsonSerializer.decode(data);
  return new CacheSerializer({ ...serializer, decode });
}

/** Returns true if `readAnswer` may run a serializer or a schema of the application, which need their caller's async context. */
export function mayCallApplication(codec: ValueCodec, schema: Schema | undefined): boolean {
  return codec.decodes || checksValues(schema);
}

/**
 * Decodes the value in an answer. Returns `undefined` if the value cannot be decoded and was stored by a cache rather
 * than by a plain SET, or if the schema rejects it.
 */
export function readAnswer(
  codec: ValueCodec,
  answer: Answer,
  schema: Schema | undefined,
): Stored | undefined {
  const stored = decodeAnswer(codec, answer, schema);
  return fits(schema, stored) ? stored : undefined;
}

export function decodeAnswer(codec: ValueCodec, answer: Answer, schema?: Schema): Stored | undefined {
  const { value, loadMs } = answer;
  const data = dataFor(codec, value, schema);
  if (data !== undefined) {
    const counter = loadMs === 0 ? integerIn(data) : undefined;
    try {
      const decoded = new Decoded(data, codec.serializer);
      return counter === undefined || isPassedThrough(decoded.value, counter) ? decoded : new Parsed(counter);
    } catch {
      return loadMs > 0 ? undefined : new Parsed(counter ?? dataToString(data));
    }
  }
  if (!(value instanceof Unreadable)) return new Parsed(value);
  return loadMs > 0 ? undefined : new Parsed(value.text);
}

/** Returns the data in the value of an answer, or `undefined` if the engine has already tried to decode it. */
export function dataOf(codec: ValueCodec, value: unknown): string | Uint8Array | undefined {
  if (codec.decodes) return value as string | Uint8Array | undefined;
  return value instanceof MarkedText ? value.text : undefined;
}

/** Like `dataOf`, but if the value has several versions, it returns only that of the schema. */
export function dataFor(
  codec: ValueCodec,
  value: unknown,
  schema: Schema | undefined,
): string | Uint8Array | undefined {
  const data = dataOf(codec, value);
  return data && pickVersion(data, versionOf(schema));
}

/** Returns the integer in an answer together with its encoded data, or `undefined` if the value is not an integer. */
export function decodeInteger(codec: ValueCodec, answer: Answer): CounterOptions['decoded'] {
  const value = decodeAnswer(codec, answer)?.value;
  const data = answer.value as string | Uint8Array;
  const digits = value === undefined ? undefined : integerIn(data);
  const integer = digits !== undefined && isPassedThrough(value, digits) ? digits : value;
  return Number.isSafeInteger(integer) ? { data, value: integer as number } : undefined;
}

/**
 * Returns true if the serializer returned the digits of an integer unchanged, as a string or as bytes. Such a
 * serializer handles only strings or bytes, so the application does not expect a number from it.
 */
function isPassedThrough(value: unknown, integer: number): boolean {
  return (typeof value === 'string' || isUint8Array(value)) && dataToString(value) === String(integer);
}

function integerIn(data: string | Uint8Array): number | undefined {
  const text = data.length <= MAX_INTEGER_CHARS ? dataToString(data) : '';
  return INTEGER.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : undefined;
}

/** Returns the message of a serializer's error, ending with a full stop. */
export function sentenceOf(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  return /[.?!]$/.test(message) ? message : `${message}.`;
}

export interface Encoded {
  readonly stored: Stored;
  readonly payload: Payload;
}

/**
 * Encodes a loaded value and decodes it again, which gives the same result as a later cache hit.
 *
 * @throws {ClientError} With the code VALUE, if either step fails.
 */
export function encodeLoaded(
  codec: ValueCodec,
  key: string,
  loaded: NewValue,
  freshMs: number,
  options: GracePeriods & { readonly schema: Schema | undefined },
): Encoded {
  const { serializer } = codec;
  const { value, isAbsent, loadMs, tags } = loaded;
  codec.longestMs = Math.max(codec.longestMs, retainedMs(loaded.ttlMs, options));
  const unknownIds = codec.unknownClasses.get(key);
  const version = versionOf(options.schema);
  const { stored, data } =
    unknownIds === undefined
      ? roundTrip(serializer, key, loaded, version)
      : replacing(unknownIds, () => roundTrip(serializer, key, loaded, version));
  if (unknownIds !== undefined) codec.unknownClasses.delete(key);
  // The load time must be at least 1 ms, because 0 marks values that were not stored by a cache.
  const leadMs = Math.max(1, Math.ceil(refreshLeadMs(loadMs, freshMs)));
  if (!isAbsent) codec.losses?.stored(key, value);
  const names = tagNames(codec.prefix, tags);
  const ttlMs = Math.min(retainedMs(freshMs, options), loaded.leftMs ?? Number.POSITIVE_INFINITY);
  return {
    stored,
    payload: { data, ttlMs, freshMs, loadMs: leadMs, isAbsent, tags: names, isKept: false },
  };
}

/**
 * Checks a value that is about to be stored. The schema sees the value as a later read would, after it has been encoded
 * and decoded. Otherwise, a value such as a `Date` in JSON would be stored, and then be reloaded by every read.
 *
 * @throws {ClientError} With the code VALUE, if the value cannot be encoded or the schema rejects it.
 */
export function checkSchema(
  { serializer }: ValueCodec,
  key: string,
  value: unknown,
  schema: Schema | undefined,
): void {
  if (!checksValues(schema) || value === undefined) return;
  const cause = mismatchOf(schema, roundTrip(serializer, key, { value, isAbsent: false }).stored.value);
  if (cause === undefined) return;
  const hint =
    mismatchOf(schema, value) === undefined
      ? ` The ${serializer.name} serializer has changed the value. Describe the changed value in the schema, such as the result of toJSON, or use a serializer that preserves it.`
      : '';
  const message = `The new value of '${key}' is not stored, because the schema rejects it. ${sentenceOf(cause)}${hint}`;
  throw new ClientError('VALUE', message, { cause });
}

function roundTrip(
  serializer: Serializer,
  key: string,
  { value, isAbsent }: Pick<NewValue, 'value' | 'isAbsent'>,
  version?: string,
): { readonly data: string | Uint8Array; readonly stored: Stored } {
  try {
    if (isThenable(value)) throw new ValueProblem('The value is a promise. Is an await missing?');
    // "Not found" is stored as null, which is what other programs see when they read the key.
    const given = isAbsent ? null : value;
    const written = serializer === structuredSerializer ? writeStructured(given) : undefined;
    let data = written?.text ?? serializer.encode(given);
    if (typeof data !== 'string' && !isUint8Array(data))
      throw new ValueProblem('Its encode method must return a string or a Uint8Array.');
    // Clone the bytes, because the serializer or the application may reuse them before they have been sent.
    data = withVersion(ownData(data), isAbsent ? undefined : version);
    return {
      data,
      stored: isAbsent
        ? new Parsed(undefined)
        : new Decoded(asRead(serializer, data), serializer, written?.clone),
    };
  } catch (cause) {
    const why = sentenceOf(cause);
    const remedy =
      serializer === jsonSerializer && why.includes('BigInt')
        ? ' The default serializer stores bigints.'
        : '';
    const message = `The ${serializer.name} serializer cannot encode the value of '${key}': ${why}${remedy}`;
    throw new ClientError('VALUE', message, { cause });
  }
}
