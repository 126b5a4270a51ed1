/**
 * Makes a decoded value immutable, so that all readers of the near cache can share it.
 *
 *   part of the value                what is done
 *   -----------------------------    --------------------------------------------------------------------------
 *   plain object, array, instance    frozen, with everything its own properties lead to (hidden ones and symbols
 *   of a class                       too); getters are not called
 *   Map, Set                         keys and values are frozen; `set`, `add`, `delete` and `clear` throw a TypeError
 *   Date                             its setters throw a TypeError
 *   function                         left alone: code of the application, not data
 *   typed array, Buffer, DataView,   left alone: JavaScript cannot freeze bytes
 *   ArrayBuffer
 *   RegExp with the flag g or y      left alone: it could not search if it were frozen
 *
 * If a part stays mutable, each reader needs a value of its own. Private fields and the contents of a WeakMap are not
 * visible, and not considered. There is no recursion, so deep values do not overflow the stack. Frozen objects are
 * searched too, since they may contain mutable ones.
 */
import { arrayBytes, HeapMeter, primitiveBytes } from './heap-bytes.pure.js';

export interface Frozen {
  /** False: readers must not share the value. */
  readonly isImmutable: boolean;
  /** On the heap. Shared parts are counted once. */
  readonly bytes: number;
}

/** Use one for all values: it counts each shape of objects once. */
export class Freezer {
  readonly #meter = new HeapMeter();

  /** Freezes a tree of plain objects and arrays from `JSON.parse`, 3 to 25 times as fast as `freezeDeep`. */
  freezeJson(value: unknown): Frozen {
    const waiting: object[] = [];
    let bytes = takeJson(value, waiting);
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
      if (Array.isArray(next)) {
        bytes += arrayBytes(next.length);
        for (const part of next) bytes += takeJson(part, waiting);
      } else {
        const names = Object.keys(next);
        bytes += this.#meter.objectBytes(next, names);
        for (const name of names) bytes += takeJson((next as Record<string, unknown>)[name], waiting);
      }
      Object.freeze(next);
    }
    return { isImmutable: true, bytes };
  }

  freezeDeep(value: unknown): Frozen {
    const met = new Set<object>();
    const waiting: object[] = [];
    let isImmutable = true;
    let bytes = 0;

    const meet = (part: unknown): void => {
      if (typeof part !== 'object' || part === null) {
        bytes += primitiveBytes(part);
        return;
      }
      if (met.has(part)) return;
      met.add(part);
      if (freezeOne(part)) {
        waiting.push(part);
        return;
      }
      isImmutable = false;
      bytes += this.#meter.objectBytes(part, []);
    };

    meet(value);
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
      const names = Reflect.ownKeys(next);
      bytes += this.#meter.objectBytes(next, names);
      if (next instanceof Map || next instanceof Set) meetItems(next, meet);
      for (const name of names) meet(Object.getOwnPropertyDescriptor(next, name)?.value);
    }
    return { isImmutable, bytes };
  }
}

/** Returns the bytes of primitives, and puts objects on the list. */
function takeJson(part: unknown, waiting: object[]): number {
  if (typeof part !== 'object' || part === null) return primitiveBytes(part);
  waiting.push(part);
  return 0;
}

function meetItems(collection: Map<unknown, unknown> | Set<unknown>, meet: (value: unknown) => void): void {
  for (const [key, value] of collection.entries()) {
    meet(key);
    if (value !== key) meet(value);
  }
}

/** Freezes one object without its contents. Returns false if it stays mutable. */
function freezeOne(object: object): boolean {
  const kind = kindOf(object);
  if (kind === 'ArrayBuffer') return false;
  if (kind === 'RegExp' && /[gy]/.test((object as RegExp).flags)) return false;
  const names = mutators[kind];
  if (names !== undefined) {
    if (!Object.isExtensible(object)) return ownValue(object, names[0]) === refuse;
    for (const name of names) Object.defineProperty(object, name, refusal);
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

function refuse(): never {
  throw new TypeError(
    'This value comes from the near cache and is shared by all its readers: change a copy of it, as structuredClone makes one.',
  );
}

const refusal: PropertyDescriptor = { value: refuse };

function kindOf(object: object): string {
  const prototype = Object.getPrototypeOf(object);
  if (prototype === Object.prototype || prototype === Array.prototype || prototype === null) return 'Object';
  if (ArrayBuffer.isView(object)) return 'ArrayBuffer';
  if (object instanceof Map) return 'Map';
  if (object instanceof Set) return 'Set';
  // Recognizes subclasses and objects of other realms too.
  const name = Object.prototype.toString.call(object).slice('[object '.length, -1);
  return name === 'SharedArrayBuffer' ? 'ArrayBuffer' : name;
}

function ownValue(object: object, name: string): unknown {
  return Object.getOwnPropertyDescriptor(object, name)?.value;
}
