/** The `Serializer` interface, the JSON serializer, and helpers for encoded data. */

/**
 * Converts values to the strings or bytes that the server stores, and back. A freshly loaded value is also encoded and
 * decoded before it is returned, so a miss returns exactly what a later hit will return.
 *
 * @example
 * import { deserialize, serialize } from 'node:v8';
 *
 * const v8Serializer: Serializer = {
 *   name: 'v8',
 *   reads: 'bytes',
 *   encode: (value) => serialize(value),
 *   decode: (data) => deserialize(data as Uint8Array),
 * };
 * const cache = createCache({ url: 'redis://localhost', prefix: 'v8:', serializer: v8Serializer });
 */
export interface Serializer {
  /** A short name that appears in error messages, such as `'json'`. */
  readonly name: string;
  /**
   * The form in which `decode` receives its data. `'text'` means a string decoded from UTF-8, and `'bytes'` means a
   * `Uint8Array`.
   */
  readonly reads: 'text' | 'bytes';
  /**
   * Converts a value to its stored form.
   *
   * @param value The value to store.
   * @throws If the value cannot be encoded. The cache call then rejects with the code `VALUE`.
   */
  encode(value: unknown): string | Uint8Array;
  /**
   * Converts stored data back to a value.
   *
   * @param data The stored data, in the form that `reads` selects.
   * @throws If `data` was not written by `encode`. The cache then treats the key as missing. If another program stored
   * the data with a plain SET, the cache returns it as a string instead.
   */
  decode(data: string | Uint8Array): unknown;
}

const QUOTE = 34;

/**
 * A serializer that stores every value as JSON, for example so that programs in other languages can read all of them. As in
 * `JSON.stringify`, a `Date` becomes a string, a `Map` becomes `{}`, an instance loses its class, and a bigint is refused.
 *
 * @example
 * jsonSerializer.encode({ id: 7 }); // '{"id":7}'
 */
export const jsonSerializer: Serializer = Object.freeze({
  name: 'json',
  reads: 'text',
  encode(value: unknown): string {
    const text = JSON.stringify(value);
    if (text === undefined) throw new TypeError(`JSON cannot represent ${describe(value)}.`);
    return text;
  },
  decode(data: string | Uint8Array): unknown {
    const text = data as string;
    return isUnescapedString(text) ? text.slice(1, -1) : JSON.parse(text);
  },
});

/** Returns true for a JSON string without escapes. Slicing off its quotes is three times as fast as JSON.parse. */
function isUnescapedString(json: string): boolean {
  return json.charCodeAt(0) === QUOTE && json.indexOf('"', 1) === json.length - 1 && !json.includes('\\');
}

/** Returns a serializer that passes data through unchanged, for code that works with the serialized form. */
export function asStored({ name, reads }: Serializer): Serializer {
  return { name, reads, encode: (value) => value as string, decode: (data) => data };
}

/**
 * A placeholder for a stored value that the serializer could not decode. It holds the raw data as a string, together
 * with the decoding error.
 */
export class Unreadable {
  readonly text: string;
  readonly cause: unknown;

  constructor(text: string, cause: unknown) {
    this.text = text;
    this.cause = cause;
  }
}

/**
 * Wraps the serializer that a cache passes to its engine. When a driver is given this wrapper and decoding fails, the
 * driver returns an `Unreadable`.
 */
export class CacheSerializer implements Serializer {
  readonly name: string;
  readonly reads: Serializer['reads'];
  readonly #serializer: Serializer;

  constructor(serializer: Serializer) {
    this.name = serializer.name;
    this.reads = serializer.reads;
    this.#serializer = serializer;
  }

  encode(value: unknown): string | Uint8Array {
    return this.#serializer.encode(value);
  }

  decode(data: string | Uint8Array): unknown {
    return this.#serializer.decode(data);
  }
}

/**
 * Converts the result of `encode` to the form that `decode` receives on a cache hit, which is either a string or bytes.
 */
export function asRead({ reads }: Serializer, data: string | Uint8Array): string | Uint8Array {
  if (reads === 'bytes') return typeof data === 'string' ? Buffer.from(data, 'utf8') : data;
  return typeof data === 'string' ? data : Buffer.from(data).toString('utf8');
}

/** Clones bytes for one reader, because a decoded value may share memory with its input, as with `v8.deserialize`. */
export function ownData(data: string | Uint8Array): string | Uint8Array {
  return typeof data === 'string' ? data : Uint8Array.prototype.slice.call(data);
}

/**
 * Decodes the data. If decoding fails, the data is returned as a string, because another program probably stored it
 * with SET.
 */
export function decodeOrString(serializer: Serializer, data: string | Uint8Array): unknown {
  try {
    return serializer.decode(data);
  } catch {
    return dataToString(data);
  }
}

export function dataToString(data: string | Uint8Array): string {
  return typeof data === 'string' ? data : Buffer.from(data).toString('utf8');
}

function describe(value: unknown): string {
  return value === undefined ? 'undefined' : `a ${typeof value}`;
}
