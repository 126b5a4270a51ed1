/** How values are encoded. Every value is decoded again before it is returned, so a miss returns the same as a hit. */

export interface Serializer {
  /** A short name for messages, such as 'json'. */
  readonly name: string;
  /** Whether `decode` gets text (UTF-8) or bytes. */
  readonly reads: 'text' | 'bytes';
  /** Throws if the value cannot be encoded. */
  encode(value: unknown): string | Uint8Array;
  /** Throws if `data` was not written by `encode`. */
  decode(data: string | Uint8Array): unknown;
}

const QUOTE = 34;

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
    return isPlainText(text) ? text.slice(1, -1) : JSON.parse(text);
  },
});

/** A JSON string without escapes. Slicing it takes a third of the time of JSON.parse. */
function isPlainText(json: string): boolean {
  return json.charCodeAt(0) === QUOTE && json.indexOf('"', 1) === json.length - 1 && !json.includes('\\');
}

/** Passes values through, as they are stored. */
export function asStored({ name, reads }: Serializer): Serializer {
  return { name, reads, encode: (value) => value as string, decode: (data) => data };
}

export class Unreadable {
  readonly text: string;
  readonly cause: unknown;

  constructor(text: string, cause: unknown) {
    this.text = text;
    this.cause = cause;
  }
}

/** The serializer that a cache gives to its engine. For data that it cannot decode, the engine returns `Unreadable`. */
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

/** Converts the result of `encode` to what `decode` expects after a hit. */
export function asRead({ reads }: Serializer, data: string | Uint8Array): string | Uint8Array {
  if (reads === 'bytes') return typeof data === 'string' ? Buffer.from(data, 'utf8') : data;
  return typeof data === 'string' ? data : Buffer.from(data).toString('utf8');
}

/** A copy for one of several readers: decoded values may refer to the bytes, as those of `v8.deserialize` do. */
export function ownData(data: string | Uint8Array): string | Uint8Array {
  return typeof data === 'string' ? data : Uint8Array.prototype.slice.call(data);
}

/** Returns data that the serializer cannot decode as text: another program has stored it with a plain SET. */
export function decodeOrText(serializer: Serializer, data: string | Uint8Array): unknown {
  try {
    return serializer.decode(data);
  } catch {
    return textOf(data);
  }
}

export function textOf(data: string | Uint8Array): string {
  return typeof data === 'string' ? data : Buffer.from(data).toString('utf8');
}

function describe(value: unknown): string {
  return value === undefined ? 'undefined' : `a ${typeof value}`;
}
