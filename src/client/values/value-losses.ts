/**
 * Detects values that a built-in serializer cannot store unchanged. TypeScript cannot catch this mistake. JSON changes
 * many types, while `structuredSerializer` changes only class instances. Each kind of lossy conversion is reported once
 * through the `lossyValue` event. If the event has no listener, a process warning is emitted instead.
 *
 * To keep the cost low, only a sample is inspected. The sample consists of the first FIRST_VALUES stored values, and
 * then one out of every SAMPLE_EVERY values. An inspection stops after MAX_PARTS properties and array elements.
 * Neither limit applies to a value that is passed to `inspectInFull`.
 */

import { types } from 'node:util';
import { processWide, warnOnce } from '../../engines/index.js';
import type { Events } from '../observe/events.js';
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
  /** True for an instance of the application's own class, which no built-in serializer preserves. */
  readonly isInstance: boolean;
}

/**
 * The values that `inspectInFull` has marked, each with the kinds of loss that must not be reported for it. A mark stays,
 * because a batch may store one value under several keys.
 */
const marked = processWide('inspectedValues', () => new WeakMap<object, readonly string[]>());

/**
 * Marks a value that is about to be stored, so that all of it is inspected. The adapters use this where a loss can reveal
 * data: NestJS hides the fields that have `@Exclude()` only as long as the value is an instance of its class.
 *
 * @param restoredKinds The kinds of value that the caller restores after reading them, such as 'Buffer'.
 * @returns The value itself.
 */
export function inspectInFull<T>(value: T, restoredKinds: readonly string[] = []): T {
  if (typeof value === 'object' && value !== null) marked.set(value, restoredKinds);
  return value;
}

export class ValueLosses {
  readonly #events: Events;
  readonly #reported = new Set<string>();
  readonly #isJson: boolean;
  #stored = 0;

  constructor(events: Events, { isJson }: { readonly isJson: boolean }) {
    this.#isJson = isJson;
    this.#events = events;
  }

  stored(key: string, value: unknown): void {
    const isSampled = this.#stored < FIRST_VALUES || this.#stored % SAMPLE_EVERY === 0;
    this.#stored++;
    const restoredKinds = marked.get(value as object);
    if (restoredKinds !== undefined) {
      while (this.#reportNext(key, value, restoredKinds, Number.POSITIVE_INFINITY));
    } else if (isSampled) this.#reportNext(key, value, [], MAX_PARTS);
  }

  /** Reports the first loss of a new kind in the value. Returns false if there is none. */
  #reportNext(key: string, value: unknown, restoredKinds: readonly string[], maxParts: number): boolean {
    if (this.#reported.size >= MAX_KINDS) return false;
    const isKnown = (kind: string): boolean => this.#reported.has(kind) || restoredKinds.includes(kind);
    let loss: Loss | undefined;
    try {
      loss = new Search(isKnown, this.#isJson, maxParts).find(value, 'property');
    } catch {
      // A getter or a proxy threw during the inspection, although it did not throw when the value was encoded.
    }
    if (loss !== undefined) this.#report(key, loss);
    return loss !== undefined;
  }

  #report(key: string, loss: Loss): void {
    const { becomes, kind } = loss;
    this.#reported.add(kind);
    const path = formatPath(loss.path.reverse());
    if (this.#events.emit('lossyValue', { key, path, kind, becomes })) return;
    const remedy =
      this.#isJson && !loss.isInstance
        ? 'Set `serializer: structuredSerializer` to preserve most types.'
        : 'Decorators such as @Exclude() no longer hide its fields. Store plain objects, and create the instances after reading them.';
    warnOnce({
      code: 'LOSSY_VALUE',
      kind,
      message: `${this.#isJson ? 'JSON' : 'structuredSerializer'} changes the value of '${key}': ${path || 'the value'} (${kind}) becomes ${becomes}.`,
      detail: `Reads return the changed value. ${remedy} To handle this yourself and silence the warning, listen for the cache's \`lossyValue\` event.`,
    });
  }
}

/** One inspection of a value. It stops at the first lossy conversion whose kind has not been reported yet. */
class Search {
  readonly #isKnown: (kind: string) => boolean;
  readonly #isJson: boolean;
  #left: number;

  constructor(isKnown: (kind: string) => boolean, isJson: boolean, maxParts: number) {
    this.#isKnown = isKnown;
    this.#isJson = isJson;
    this.#left = maxParts;
  }

  /** The position matters because JSON omits a property that it cannot represent, but writes null in an array. */
  find(value: unknown, position: 'element' | 'property'): Loss | undefined {
    if (!this.#isJson && typeof value !== 'object') return undefined;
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
      const classLoss = this.#lossOfSubclass(object, 'array');
      if (classLoss !== undefined) return classLoss;
      const end = Math.min(object.length, this.#left);
      this.#left -= end;
      for (let i = 0; i < end; i++) {
        const loss = this.find(object[i], 'element');
        if (loss !== undefined) return within(loss, i);
      }
      return undefined;
    }
    if (!this.#isJson && isKeptByStructured(object)) {
      if (types.isDate(object)) return this.#lossOfSubclass(object, 'Date');
      if (!types.isMap(object) && !types.isSet(object)) return undefined;
      return (
        this.#lossOfSubclass(object, types.isMap(object) ? 'Map' : 'Set') ??
        (object.size <= this.#left ? this.#findIn([...object]) : undefined)
      );
    }
    const change = isPlain(object) ? undefined : changeOf(object);
    if (change !== undefined) {
      const loss = this.#loss(change.kind, change.becomes, change.isInstance);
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
  #lossOfSubclass(object: object, base: string): Loss | undefined {
    if (isPlain(Object.getPrototypeOf(object) ?? object)) return undefined;
    return this.#loss(object.constructor.name, `a plain ${base}`, true);
  }

  #loss(kind: string, becomes: string, isInstance = false): Loss | undefined {
    return this.#isKnown(kind) ? undefined : { kind, becomes, path: [], isInstance };
  }
}

function within(loss: Loss, step: string | number): Loss {
  loss.path.push(step);
  return loss;
}

/**
 * Returns true for a plain object. This includes plain objects from another realm, such as a test runner's sandbox,
 * although that realm has its own Object.prototype.
 */
export function isPlain(object: object): boolean {
  const prototype = Object.getPrototypeOf(object);
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null;
}

function isKeptByStructured(object: object): boolean {
  const checks = [
    types.isDate,
    types.isMap,
    types.isSet,
    types.isRegExp,
    types.isNativeError,
    types.isAnyArrayBuffer,
  ];
  return ArrayBuffer.isView(object) || checks.some((isKind) => isKind(object));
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
