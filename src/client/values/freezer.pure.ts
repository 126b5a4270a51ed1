/**
 * Makes a decoded value immutable, so that all readers of the near cache can share it.
 *
 *   part of the value                what happens to it
 *   -----------------------------    --------------------------------------------------------------------------
 *   plain object, array, instance    It is frozen, along with the values of all its own properties, including
 *   of a class                       non-enumerable and symbol properties. Getters are not called.
 *   Map, Set                         Keys and values are frozen. `set`, `add`, `delete` and `clear` throw a TypeError.
 *   Date                             Its setters throw a TypeError.
 *   function                         It is left unchanged, because it is application code and not data.
 *   typed array, Buffer, DataView,   It stays mutable, because JavaScript cannot freeze binary data.
 *   ArrayBuffer
 *   RegExp with the flag g or y      It stays mutable, because it must update `lastIndex` in order to search.
 *
 * If any part stays mutable, each reader needs its own clone of the value. Private fields and the contents of a WeakMap
 * cannot be inspected, so they are ignored. Objects that are already frozen are traversed too, since they may contain
 * mutable ones. The traversal does not use recursion, so deeply nested values cannot overflow the stack.
 */
import { arrayBytes, HeapMeter, primitiveBytes } from './heap-bytes.pure.js';

export interface Frozen {
  /** True if the whole value is immutable. Otherwise, readers must not share it. */
  readonly isImmutable: boolean;
  /** The estimated size of the value on the heap. An object that is referenced several times is counted once. */
  readonly bytes: number;
}

/** Freezes values and estimates their size. Use one instance for all values, so that each object shape counts once. */
export class Freezer {
  readonly #meter = new HeapMeter();

  /** Freezes a result of `JSON.parse`. For such values, this is 3 to 25 times as fast as `freezeDeep`. */
  freezeJson(value: unknown): Frozen {
    const waiting: object[] = [];
    let bytes = visitJson(value, waiting);
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
      if (Array.isArray(next)) {
        bytes += arrayBytes(next.length);
        for (const part of next) bytes += visitJson(part, waiting);
      } else {
        const names = Object.keys(next);
        bytes += this.#meter.objectBytes(next, names);
        for (const name of names) bytes += visitJson((next as Record<string, unknown>)[name], waiting);
      }
      Object.freeze(next);
    }
    return { isImmutable: true, bytes };
  }

  freezeDeep(value: unknown): Frozen {
    const visited = new Set<object>();
    const waiting: object[] = [];
    let isImmutable = true;
    let bytes = 0;

    const visit = (part: unknown): void => {
      if (typeof part !== 'object' || part === null) {
        bytes += primitiveBytes(part);
        return;
      }
      if (visited.has(part)) return;
      visited.add(part);
      if (freezeOne(part)) {
        waiting.push(part);
        return;
      }
      isImmutable = false;
      bytes += this.#meter.objectBytes(part, []);
    };

    visit(value);
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
      const names = Reflect.ownKeys(next);
      bytes += this.#meter.objectBytes(next, names);
      if (next instanceof Map || next instanceof Set) visitItems(next, visit);
      for (const name of names) visit(Object.getOwnPropertyDescriptor(next, name)?.value);
    }
    return { isImmutable, bytes };
  }
}

/**
 * Returns the size of a primitive. For an object, it adds the object to `waiting` so that the caller can measure it
 * later.
 */
function visitJson(part: unknown, waiting: object[]): number {
  if (typeof part !== 'object' || part === null) return primitiveBytes(part);
  waiting.push(part);
  return 0;
}

function visitItems(collection: Map<unknown, unknown> | Set<unknown>, visit: (value: unknown) => void): void {
  for (const [key, value] of collection.entries()) {
    visit(key);
    if (value !== key) visit(value);
  }
}

/** Freezes one object, but not the objects that it contains. Returns false if the object stays mutable. */
function freezeOne(object: object): boolean {
  const kind = kindOf(object);
  if (kind === 'ArrayBuffer') return false;
  if (kind === 'RegExp' && /[gy]/.test((object as RegExp).flags)) return false;
  const names = mutators[kind];
  if (names !== undefined) {
    if (!Object.isExtensible(object)) return ownValue(object, names[0]) === throwImmutable;
    for (const name of names) Object.defineProperty(object, name, throwingMethod);
  }
  Object.freeze(object);
  return true;
}

const mutators: Readonly<Record<string, readonly string[] | undefined>> = {
  Map: ['set', 'delete', 'clear'],
  Set: ['add', 'delete', 'clear'],
  Date: [
    'setTime',
    ...['Milliseconds', 'Seconds', 'Minutes', 'Hours', 'Date', 'Month', 'FullYear'].flatMap((part) => [
      `set${part}`,
      `setUTC${part}`,
    ]),
    'setYear',
  ],
};

function throwImmutable(): never {
  throw new TypeError(
    'This value cannot be modified, because it comes from the near cache and is shared by all its readers. Clone it first, for example with structuredClone().',
  );
}

const throwingMethod: PropertyDescriptor = { value: throwImmutable };

function kindOf(object: object): string {
  const prototype = Object.getPrototypeOf(object);
  if (prototype === Object.prototype || prototype === Array.prototype || prototype === null) return 'Object';
  if (ArrayBuffer.isView(object)) return 'ArrayBuffer';
  if (object instanceof Map) return 'Map';
  if (object instanceof Set) return 'Set';
  // This also recognizes subclasses, and objects from other realms such as a `vm` context.
  const name = Object.prototype.toString.call(object).slice('[object '.length, -1);
  return name === 'SharedArrayBuffer' ? 'ArrayBuffer' : name;
}

function ownValue(object: object, name: string): unknown {
  return Object.getOwnPropertyDescriptor(object, name)?.value;
}
