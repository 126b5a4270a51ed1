/**
 * Emits `lossyValue` for the values that `jsonSerializer` changes, once for each kind of change.
 *
 * To keep the cost low, only a sample is inspected, and only while the event has a listener. The sample consists of the first
 * FIRST_VALUES stored values, and then one out of every SAMPLE_EVERY values. An inspection stops after MAX_PARTS properties and
 * array elements.
 */

import { types } from 'node:util';
import type { Events } from '../observe/events.js';
import { isPlain } from './classes.js';
import { formatPath } from './value-path.js';

const FIRST_VALUES = 100;
const SAMPLE_EVERY = 64;
const MAX_PARTS = 1_000;
/** Each class is a kind of its own, so this limit must exceed the number of classes that an application stores. */
const MAX_KINDS = 128;

interface Loss {
  readonly kind: string;
  readonly becomes: string;
  readonly path: (string | number)[];
}

export class ValueLosses {
  readonly #events: Events;
  readonly #reported = new Set<string>();
  #stored = 0;

  constructor(events: Events) {
    this.#events = events;
  }

  stored(key: string, value: unknown): void {
    if (!this.#events.isListened('lossyValue') || this.#reported.size >= MAX_KINDS) return;
    const isSampled = this.#stored < FIRST_VALUES || this.#stored % SAMPLE_EVERY === 0;
    this.#stored++;
    let loss: Loss | undefined;
    try {
      if (isSampled) loss = new Search(this.#reported).find(value, 'property');
    } catch {
      // A getter or a proxy threw during the inspection, although it did not throw when the value was encoded.
    }
    if (loss === undefined) return;
    const { becomes, kind } = loss;
    this.#reported.add(kind);
    this.#events.emit('lossyValue', { key, path: formatPath(loss.path.reverse()), kind, becomes });
  }
}

/** One inspection of a value. It stops at the first lossy conversion whose kind has not been reported yet. */
class Search {
  readonly #reported: ReadonlySet<string>;
  #left = MAX_PARTS;

  constructor(reported: ReadonlySet<string>) {
    this.#reported = reported;
  }

  /** The position matters because JSON omits a property that it cannot represent, but writes null in an array. */
  find(value: unknown, position: 'element' | 'property'): Loss | undefined {
    const isItem = position === 'element';
    switch (typeof value) {
      case 'number':
        return value - value === 0 ? undefined : this.#loss(String(value), 'null');
      case 'undefined':
        return isItem ? this.#loss('undefined', 'null') : undefined;
      case 'function':
      case 'symbol':
        return this.#loss(typeof value, isItem ? 'null' : 'nothing');
      case 'object':
        return value === null ? undefined : this.#findIn(value);
      default:
        return undefined;
    }
  }

  #findIn(object: object): Loss | undefined {
    if (Array.isArray(object)) {
      const classLoss = this.#lossOfSubclass(object);
      if (classLoss !== undefined) return classLoss;
      const end = Math.min(object.length, this.#left);
      this.#left -= end;
      for (let i = 0; i < end; i++) {
        const loss = this.find(object[i], 'element');
        if (loss !== undefined) return within(loss, i);
      }
      return undefined;
    }
    const change = isPlain(object) ? undefined : changeOf(object);
    if (change !== undefined) {
      const loss = this.#loss(change.kind, change.becomes);
      if (loss !== undefined || !change.isInstance) return loss;
    }
    for (const name in object) {
      if (this.#left-- <= 0) return undefined;
      const member = (object as Record<string, unknown>)[name];
      if (typeof member === 'string') continue;
      if (name === 'toJSON' && typeof member === 'function') return undefined;
      const loss = this.find(member, 'property');
      if (loss !== undefined) return within(loss, name);
    }
    return undefined;
  }

  /** The prototype of a built-in class is itself a plain object, in any realm, but that of a subclass is not. */
  #lossOfSubclass(object: object): Loss | undefined {
    if (isPlain(Object.getPrototypeOf(object) ?? object)) return undefined;
    return this.#loss(object.constructor.name, 'a plain array');
  }

  #loss(kind: string, becomes: string): Loss | undefined {
    return this.#reported.has(kind) ? undefined : { kind, becomes, path: [] };
  }
}

function within(loss: Loss, step: string | number): Loss {
  loss.path.push(step);
  return loss;
}

interface Change {
  readonly kind: string;
  readonly becomes: string;
  /** True for an instance that loses its class, but keeps its properties. */
  readonly isInstance: boolean;
}

/** Describes how JSON changes an object that is not plain. Returns `undefined` if nothing is lost. */
function changeOf(object: object): Change | undefined {
  const { name } = (object.constructor ?? Object) as { name: string };
  const change = (becomes: string): Change => ({ kind: name, becomes, isInstance: false });
  if (types.isDate(object)) return change('a string');
  if (types.isNativeError(object)) return change('an object without its message');
  if (ArrayBuffer.isView(object)) return change('an object of numbers');
  if (types.isBoxedPrimitive(object)) return undefined;
  if (typeof Reflect.get(object, 'toJSON') === 'function') return change('what its toJSON returns');
  const isEmptied =
    types.isMap(object) ||
    types.isSet(object) ||
    types.isRegExp(object) ||
    types.isPromise(object) ||
    types.isAnyArrayBuffer(object) ||
    types.isWeakMap(object) ||
    types.isWeakSet(object);
  if (isEmptied) return change('{}');
  if (hasMethods(object)) return { ...change('an object without its methods'), isInstance: true };
  // Even a class without methods matters, because `instanceof` and decorators depend on it.
  return name === 'Object' ? undefined : { ...change('a plain object'), isInstance: true };
}

function hasMethods(object: object): boolean {
  let prototype = Object.getPrototypeOf(object);
  while (prototype !== null && prototype !== Object.prototype) {
    if (Reflect.ownKeys(prototype).length > 1) return true;
    prototype = Object.getPrototypeOf(prototype);
  }
  return false;
}
