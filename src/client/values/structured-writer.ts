/** Writes the format that structured-serializer.ts describes, and refuses every value that the reader could not restore. */
import { types } from 'node:util';
import { classIdOf } from './class-ids.js';
import { checkIsUnread, checkRestorable, isRootPrototype } from './classes.js';
import { ERROR_TYPES, isMarked, MARK, VIEW_TYPES } from './marks.js';
import { hasOwnForm, isEntity, stateOf, wrapperOf } from './mikro-orm.js';
import { Unstorable, within } from './unstorable.js';

type Members = Record<string, unknown>;

const REMOVE = 'Remove it, or store only the data that you need.';
const VIEW_NAMES: ReadonlySet<string> = new Set(['Buffer', ...VIEW_TYPES.map(({ name }) => name)]);

export interface Written {
  readonly text: string;
  /** If the text is plain JSON, this is equal to the result of parsing it, and shares no object with the original. */
  readonly clone: unknown;
}

/** @throws {TypeError} If a part of the value cannot be stored. The message gives its path and the remedy. */
export function writeStructured(value: unknown): Written {
  const writer = new Writer();
  try {
    const form = writer.part(value);
    if (writer.isJson) return { text: JSON.stringify(form), clone: form };
    // Only now is it known that ordinary arrays which look marked have to be escaped.
    for (const list of writer.lookalikes ?? []) list.unshift(MARK);
    return { text: MARK + JSON.stringify(form), clone: undefined };
  } catch (error) {
    if (error instanceof RangeError && error.message.includes('call stack'))
      throw new TypeError(
        `The value is circular or nested too deeply. Remove the references that lead back.`,
      );
    throw error instanceof Unstorable ? error.toTypeError() : error;
  }
}

/** Copies a value into a form that JSON preserves. */
class Writer {
  isJson = true;
  /** The copies of the ordinary arrays that look marked. */
  lookalikes: unknown[][] | undefined;
  /** The number of each instance that has been written. Entities refer to each other, so an instance is written only once. */
  #numbers: Map<object, number> | undefined;
  #enclosingEntities = 0;
  /** The number of objects that `toJSON` has replaced. */
  #conversions = 0;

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
    this.#conversions++;
    if (form !== value) return this.part(form);
    const { toJSON: _, ...members } = value;
    return this.#plain(members);
  }

  #plain(object: object): object {
    // These three calls together are faster than `Reflect.ownKeys`.
    const names = Object.keys(object);
    const members = this.#members(object, names);
    const hasOthers =
      Object.getOwnPropertyNames(object).length > names.length ||
      Object.getOwnPropertySymbols(object).length > 0;
    return hasOthers ? this.#withHidden(object, members) : members;
  }

  /** Libraries attach helper functions under symbols or as hidden properties, for example to print an object. Only data counts. */
  #withHidden(object: object, members: object): object {
    const hidden: [string, unknown][] = [];
    for (const name of Reflect.ownKeys(object)) {
      const { enumerable, value } = Object.getOwnPropertyDescriptor(object, name) as PropertyDescriptor;
      if (typeof value === 'function') continue;
      if (typeof name === 'string' && !enumerable) hidden.push([name, Reflect.get(object, name)]);
      if (typeof name === 'symbol' && enumerable)
        throw new Unstorable(
          `an object with the property ${String(name)}`,
          'Give that property a string as its name.',
        );
    }
    return hidden.length === 0
      ? members
      : this.#marked('Hidden', [members, this.#members(Object.fromEntries(hidden))]);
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
    if (isMarked(items)) (this.lookalikes ??= []).push(items);
    return items;
  }

  #instance(value: object, prototype: object): unknown {
    const builtIn = this.#builtIn(value, value.constructor?.name);
    if (builtIn !== undefined) return builtIn;
    if (types.isPromise(value)) throw new Unstorable('a promise', 'Is an await missing?');
    const base = this.#baseOf(value);
    checkRestorable(value, prototype, { hasContents: base !== undefined });
    const repeated = base === undefined ? this.#repeated(value) : undefined;
    if (repeated !== undefined) return repeated;
    const own = this.#own(value, prototype);
    const id = classIdOf(prototype, own[0]);
    return base === undefined
      ? this.#marked('Class', [id, ...own])
      : this.#marked('Subclass', [id, base, ...own]);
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
      const { shown, hidden } = namesOf(value);
      return this.#marked('Error', [name, this.#fields(value, hidden), this.#fields(value, shown)]);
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
  #own(instance: object, prototype: object): [shown: object, hidden?: object] {
    const { shown, hidden } = namesOf(instance);
    const fields = this.#fields(instance, shown, prototype);
    return hidden.length === 0 ? [fields] : [fields, this.#fields(instance, hidden, prototype)];
  }

  /** Encodes some properties of an instance as a plain object. */
  #fields(instance: object, names: readonly string[], prototype?: object): object {
    // Without a prototype, even `__proto__` is an ordinary property.
    const written: Members = Object.create(null);
    for (const name of names) {
      const conversions = this.#conversions;
      try {
        written[name] = this.part(propertyOf(instance, name));
        if (prototype !== undefined && this.#conversions > conversions) checkIsUnread(prototype, name);
      } catch (error) {
        throw within(error, name);
      }
    }
    return written;
  }

  /**
   * Returns a reference if the instance has been written before, and otherwise gives it the next number. The reader counts them in
   * the order of the text, so the parts of a marked array must be encoded in that order.
   */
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
    const items = (): unknown[] => {
      const fields = this.#fields(value, Object.keys(value), prototype);
      return [classIdOf(prototype, fields), fields, this.part(stateOf(value))];
    };
    return this.#repeated(value) ?? this.#inEntity(() => this.#marked('Entity', items()));
  }

  #inEntity(write: () => unknown): unknown {
    this.#enclosingEntities++;
    const written = write();
    this.#enclosingEntities--;
    return written;
  }

  #items(list: unknown[]): unknown[] {
    const written: unknown[] = [];
    try {
      while (written.length < list.length) written.push(this.part(list[written.length]));
    } catch (error) {
      throw within(error, written.length);
    }
    return written;
  }

  #members(object: object, names = Object.keys(object)): object {
    let written: Members = {};
    let name = '';
    try {
      for (name of names) {
        const part = this.part(propertyOf(object, name));
        // An assignment to `__proto__` would replace the prototype, and one to `toString` fails if the prototype is frozen.
        if (name in written) written = { ...written, [name]: part };
        else written[name] = part;
      }
    } catch (error) {
      throw within(error, name);
    }
    return written;
  }

  #marked(name: string, parts: readonly unknown[]): unknown[] {
    this.isJson = false;
    return [MARK + name, ...parts];
  }
}

/** Returns the names of the enumerable properties and of the other ones, without the elements of an array. */
function namesOf(instance: object): Record<'shown' | 'hidden', string[]> {
  const all = Object.getOwnPropertyNames(instance);
  const names: Record<'shown' | 'hidden', string[]> = { shown: [], hidden: [] };
  for (const name of Array.isArray(instance) ? all.slice(all.indexOf('length') + 1) : all)
    names[Object.prototype.propertyIsEnumerable.call(instance, name) ? 'shown' : 'hidden'].push(name);
  return names;
}

const { __lookupGetter__: getterOf, __lookupSetter__: setterOf } = Object.prototype as Record<
  string,
  (this: object, name: string) => unknown
>;

/** A getter with a setter only observes a stored value. A getter alone computes one, which may change with the time. */
function propertyOf(object: object, name: string): unknown {
  if (getterOf.call(object, name) !== undefined && setterOf.call(object, name) === undefined)
    throw new Unstorable('a getter of the object itself', 'Move it to a class, or store its result.');
  return (object as Members)[name];
}
