/** Writes the format that structured-serializer.ts describes, and refuses every value that the reader could not restore. */
import { types } from 'node:util';
import { checkRestorable, classIdOf, isRootPrototype } from './classes.js';
import { ERROR_TYPES, isMarked, MARK, VIEW_TYPES } from './marks.js';
import { hasOwnForm, isEntity, stateOf, wrapperOf } from './mikro-orm.js';
import { Unstorable, within } from './unstorable.js';

type Members = Record<string, unknown>;

const REMOVE = 'Remove it, or store only the data that you need.';
const VIEW_NAMES: ReadonlySet<string> = new Set(['Buffer', ...VIEW_TYPES.map(({ name }) => name)]);

/** @throws {TypeError} If a part of the value cannot be stored. The message gives its path and the remedy. */
export function writeStructured(value: unknown): string {
  const writer = new Writer();
  try {
    const form = writer.part(value);
    if (writer.isJson) return JSON.stringify(form);
    // Only now is it known that ordinary arrays which look marked have to be escaped.
    for (const list of writer.lookalikes ?? []) list.unshift(MARK);
    return MARK + JSON.stringify(form);
  } catch (error) {
    if (error instanceof RangeError && error.message.includes('call stack'))
      throw new TypeError(
        `The value is circular or nested too deeply. Remove the references that lead back.`,
      );
    throw error instanceof Unstorable ? error.toTypeError() : error;
  }
}

/** Converts a value to a form that JSON preserves. The parts that need no conversion are not copied. */
class Writer {
  isJson = true;
  /** Copies of the ordinary arrays that look marked. */
  lookalikes: unknown[][] | undefined;
  /** The number of each instance that has been written. Entities refer to each other, so an instance is written only once. */
  #numbers: Map<object, number> | undefined;
  #enclosingEntities = 0;

  part(value: unknown): unknown {
    switch (typeof value) {
      case 'string':
      case 'boolean':
        return value;
      case 'number': {
        const isKept = value - value === 0 && !Object.is(value, -0);
        return isKept ? value : this.#marked('Number', [Object.is(value, -0) ? '-0' : String(value)]);
      }
      case 'undefined':
        return this.#marked('undefined', []);
      case 'bigint':
        return this.#marked('BigInt', [String(value)]);
      case 'object':
        return value === null ? null : this.#object(value);
      default:
        throw new Unstorable(`a ${typeof value}`, REMOVE);
    }
  }

  #object(value: object): unknown {
    const prototype: object | null = Object.getPrototypeOf(value);
    const hasForm = typeof (value as Members).toJSON === 'function';
    if (prototype === Object.prototype && !hasForm) return this.#plain(value);
    if (prototype === Array.prototype && !hasForm) return this.#array(value as unknown[]);
    // The methods of dates and buffers exist only because JSON lacks their types.
    if (types.isDate(value) || Buffer.isBuffer(value)) return this.#instance(value, prototype as object);
    const entity = prototype === null ? undefined : this.#ofMikroOrm(value, prototype);
    if (entity !== undefined) return entity;
    if (hasForm) return this.#form(value as { toJSON(key: string): unknown });
    if (prototype === null) return this.#marked('Object', [this.#plain(value)]);
    return isRootPrototype(prototype) ? this.#plain(value) : this.#instance(value, prototype);
  }

  #form(value: { toJSON(key: string): unknown }): unknown {
    const form = value.toJSON('');
    if (form !== value) return this.part(form);
    const { toJSON: _, ...members } = value;
    return this.#plain(members);
  }

  #plain(object: object): object {
    // Libraries attach methods under symbols, for example to print an object. Data under a symbol would be lost.
    for (const symbol of Object.getOwnPropertySymbols(object)) {
      const { enumerable, value } = Object.getOwnPropertyDescriptor(object, symbol) as PropertyDescriptor;
      if (enumerable && typeof value !== 'function')
        throw new Unstorable(
          `an object with the property ${String(symbol)}`,
          'Give that property a string as its name.',
        );
    }
    return this.#members(object);
  }

  #array(list: unknown[]): unknown[] {
    if (Object.values(list).length > list.length)
      throw new Unstorable(
        'an array with named properties',
        'Store an object that has the array as one of its properties.',
      );
    return this.#list(list);
  }

  #list(list: unknown[]): unknown[] {
    const items = this.#items(list);
    if (!isMarked(items)) return items;
    const copy = [...items];
    this.lookalikes ??= [];
    this.lookalikes.push(copy);
    return copy;
  }

  #instance(value: object, prototype: object): unknown {
    const builtIn = this.#builtIn(value, value.constructor?.name);
    if (builtIn !== undefined) return builtIn;
    if (types.isPromise(value)) throw new Unstorable('a promise', 'Is an await missing?');
    checkRestorable(value, prototype);
    const base = this.#baseOf(value);
    if (base !== undefined)
      return this.#marked('Subclass', [classIdOf(prototype), base, ...this.#own(value)]);
    return this.#repeated(value) ?? this.#marked('Class', [classIdOf(prototype), ...this.#own(value)]);
  }

  /**
   * Encodes an instance of a built-in class, and returns `undefined` for any other. The name decides, because the classes of
   * another realm, such as the sandbox of a test runner, are not those of this one.
   */
  #builtIn(value: object, name: string): unknown {
    if (ArrayBuffer.isView(value) && VIEW_NAMES.has(name))
      return this.#marked(name, [
        Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64'),
      ]);
    if (types.isNativeError(value) && (ERROR_TYPES.has(name) || name === 'AggregateError')) {
      const [shown, hidden = {}] = this.#own(value);
      return this.#marked('Error', [name, hidden, shown]);
    }
    if (name === 'Array' && Array.isArray(value)) return this.#array(value);
    if (Object.keys(value).length > 0) return undefined;
    // Fake timers replace `Date` with a class of their own.
    if (name === 'Date' || name === 'Map' || name === 'Set' || value.constructor === Date)
      return this.#baseOf(value);
    if (name === 'RegExp' && types.isRegExp(value)) return this.#marked(name, [value.source, value.flags]);
    if (name === 'ArrayBuffer' && types.isArrayBuffer(value))
      return this.#marked(name, [Buffer.from(value).toString('base64')]);
    return undefined;
  }

  /** Encodes what an object holds as an instance of a built-in class that can be extended. A subclass may override the methods. */
  #baseOf(value: object): unknown {
    if (types.isDate(value)) {
      const ms = Date.prototype.getTime.call(value);
      return this.#marked('Date', [Number.isNaN(ms) ? null : ms]);
    }
    if (types.isMap(value)) return this.#marked('Map', this.#items([...Map.prototype.entries.call(value)]));
    if (types.isSet(value)) return this.#marked('Set', this.#items([...Set.prototype.values.call(value)]));
    if (types.isNativeError(value)) return this.#marked('Error', ['Error', {}, {}]);
    return Array.isArray(value)
      ? this.#list(Array.from({ length: value.length }, (_, i) => value[i]))
      : undefined;
  }

  /** Encodes the enumerable properties of an instance, and the other ones if it has any. */
  #own(instance: object): [shown: object, hidden?: object] {
    let names = Object.getOwnPropertyNames(instance);
    if (Array.isArray(instance)) names = names.slice(names.indexOf('length') + 1);
    const hidden = names.filter((name) => !Object.prototype.propertyIsEnumerable.call(instance, name));
    if (hidden.length === 0 && !Array.isArray(instance)) return [this.#members({ ...instance })];
    const pick = (some: string[]): object =>
      this.#members(Object.fromEntries(some.map((name) => [name, (instance as Members)[name]])));
    return [pick(names.filter((name) => !hidden.includes(name))), pick(hidden)];
  }

  /** Returns a reference if the instance has been written before, and otherwise gives it the next number. */
  #repeated(instance: object): unknown {
    this.#numbers ??= new Map();
    const number = this.#numbers.get(instance);
    if (number !== undefined) return this.#marked('Ref', [number]);
    this.#numbers.set(instance, this.#numbers.size);
    return undefined;
  }

  #ofMikroOrm(value: object, prototype: object): unknown {
    const wrapper = wrapperOf(value, prototype, (part) => this.#inEntity(() => this.part(part)));
    if (wrapper !== undefined) return this.#marked(...wrapper);
    if (!isEntity(prototype)) return undefined;
    // An entity needs entities as its relations, whatever form they have chosen.
    if (this.#enclosingEntities === 0 && hasOwnForm(value, prototype)) return undefined;
    checkRestorable(value, prototype);
    const items = (): unknown[] => [
      classIdOf(prototype),
      this.#members({ ...value }),
      this.part(stateOf(value)),
    ];
    return this.#repeated(value) ?? this.#inEntity(() => this.#marked('Entity', items()));
  }

  #inEntity(write: () => unknown): unknown {
    this.#enclosingEntities++;
    const written = write();
    this.#enclosingEntities--;
    return written;
  }

  #items(list: unknown[]): unknown[] {
    let written: unknown[] | undefined;
    let i = 0;
    try {
      for (; i < list.length; i++) {
        const item = list[i];
        const part = this.part(item);
        if (part === item) continue;
        written ??= [...list];
        written[i] = part;
      }
    } catch (error) {
      throw within(error, i);
    }
    return written ?? list;
  }

  #members(object: object): object {
    let written: Members | undefined;
    let name = '';
    try {
      for (name of Object.keys(object)) {
        const member = (object as Members)[name];
        if (typeof member === 'string') continue;
        const part = this.part(member);
        if (part === member) continue;
        written ??= { ...object } as Members;
        written[name] = part;
      }
    } catch (error) {
      throw within(error, name);
    }
    return written ?? object;
  }

  #marked(name: string, parts: readonly unknown[]): unknown[] {
    this.isJson = false;
    return [MARK + name, ...parts];
  }
}
