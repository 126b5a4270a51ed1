/**
 * Copies a value that JSON.parse has made, several times as fast as parsing it again.
 *
 *   { id: 7, name: 'Ada', tags: [1, 2] }   ->   { id: 7, name: 'Ada', tags: null }     what V8 copies at once
 *                                               tags: [1, 2]                           a part, copied in the same way
 *
 * V8 is slow to copy objects with many properties, or with numbers as names. A value that contains one is better parsed
 * again, as is a very deep one.
 */
import { arrayBytes, HeapMeter, primitiveBytes } from './heap-bytes.pure.js';

const MOST_PROPERTIES = 64;
const MOST_DEPTH = 64;
/** Size of a `Part` and its place in a list. */
const PART_BYTES = 80;

const startsAsNumber = /^\d/;
const meter = new HeapMeter();

/** An object or an array. */
type Container = Record<string | number, unknown>;

interface Part {
  /** With null in the places of the parts. */
  readonly flat: Container;
  readonly places: readonly (string | number)[];
  readonly parts: readonly Part[];
  /** On the heap, with the parts. */
  readonly bytes: number;
}

export class JsonCloner {
  readonly #part: Part;

  private constructor(part: Part) {
    this.#part = part;
  }

  /** Undefined: parse the value again. */
  static of(value: object): JsonCloner | undefined {
    const part = partOf(value as Container, 0);
    return part && new JsonCloner(part);
  }

  get bytes(): number {
    return this.#part.bytes;
  }

  copy(): unknown {
    return copyOf(this.#part);
  }
}

function copyOf({ flat, places, parts }: Part): Container {
  const copy = shallowCopy(flat);
  for (let i = 0; i < parts.length; i++) copy[places[i]] = copyOf(parts[i]);
  return copy;
}

function shallowCopy(value: Container | unknown[]): Container {
  return (Array.isArray(value) ? value.slice() : { ...value }) as Container;
}

function partOf(value: Container | unknown[], depth: number): Part | undefined {
  const isArray = Array.isArray(value);
  const names = isArray ? [] : Object.keys(value);
  const isSlow = names.length > MOST_PROPERTIES || names.some((name) => startsAsNumber.test(name));
  if (isSlow || depth > MOST_DEPTH) return undefined;
  const flat = shallowCopy(value);
  const places: (string | number)[] = [];
  const parts: Part[] = [];
  let bytes = PART_BYTES + (isArray ? arrayBytes(value.length) : meter.objectBytes(value, names));
  for (const place of isArray ? value.keys() : names) {
    const inner = flat[place];
    if (typeof inner !== 'object' || inner === null) {
      bytes += primitiveBytes(inner);
      continue;
    }
    const part = partOf(inner as Container, depth + 1);
    if (part === undefined) return undefined;
    flat[place] = null;
    places.push(place);
    parts.push(part);
    bytes += part.bytes;
  }
  return { flat, places, parts, bytes };
}
