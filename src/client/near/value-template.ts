/** Prepares a value so that each reader of the near cache can get a clone of it. */

import { decodeOrString, ownData, type Serializer } from '../../engines/index.js';
import { classesIn } from '../values/class-ids.js';
import { hasMark } from '../values/marks.js';
import { builtInTemplateOf, isBuiltIn } from '../values/stored-value.js';

/** The memory overhead of the object that wraps a serialized value. */
const WRAPPER_BYTES = 64;
const NO_CLASSES: readonly unknown[] = [];

export interface ValueTemplate {
  /** The size of the template on the heap. */
  readonly bytes: number;
  copy(): unknown;
}

/**
 * A value of a built-in serializer is cloned directly if that takes at most `maxBytes`. Otherwise, each reader decodes the serialized value.
 * Returns undefined if the value cannot be serialized.
 *
 * @param data The serialized value, if the cache has decoded it itself.
 */
export function valueTemplateOf(
  value: object,
  data: string | Uint8Array | undefined,
  serializer: Serializer,
  maxBytes: number,
): ValueTemplate | undefined {
  // A value that consists of many small objects takes several times as much memory as its JSON.
  const template = isBuiltIn(serializer) ? builtInTemplateOf(value, data, maxBytes) : undefined;
  try {
    return template ?? new SerializedValue(data ?? serializer.encode(value), serializer);
  } catch {
    // JSON.stringify throws for a value that is nested thousands of levels deep, which another program may have stored.
    return undefined;
  }
}

/** Returns true if readers could modify the value, so that they cannot share it. */
export function isObject(value: unknown): value is object {
  return (typeof value === 'object' && value !== null) || typeof value === 'function';
}

class SerializedValue implements ValueTemplate {
  readonly #data: string | Uint8Array;
  readonly #serializer: Serializer;
  /** It keeps the classes of the value from being forgotten. */
  readonly classes: readonly unknown[];

  constructor(data: string | Uint8Array, serializer: Serializer) {
    this.#data = data;
    this.#serializer = serializer;
    this.classes = typeof data === 'string' && hasMark(data) ? classesIn(data) : NO_CLASSES;
  }

  get bytes(): number {
    return WRAPPER_BYTES + 2 * this.#data.length;
  }

  copy(): unknown {
    return decodeOrString(this.#serializer, ownData(this.#data));
  }
}
