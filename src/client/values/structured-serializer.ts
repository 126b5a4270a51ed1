/**
 * A serializer for values that JSON changes: dates, Maps, Sets, bigints, bytes, errors, NaN, undefined.
 *
 *   { name: 'Ada' }              {"name":"Ada"}                            plain JSON where that is enough
 *   { at: new Date(7) }          ~{"at":["~Date",7]}                       else `~` and JSON; lists that begin with
 *   [new Map([['a', 1n]])]       ~[["~Map",["a",["~BigInt","1"]]]]         `~` and a name stand for other values
 *   ['~Date']                    ~["~","~Date"]                            a real list that begins with `~`
 *
 * Unlike the format of node:v8, this text can be read by other versions of Node.js, and near values can be frozen and
 * shared. It reads what JSON has stored, so a cache can switch to it at any time.
 *
 * Instances of a class keep their own enumerable properties, or what their `toJSON` returns, but not the class.
 * Functions, promises and circular values are refused. Cost: a walk through the value when it is stored, and when text
 * with `~` is read.
 */
import { types } from 'node:util';
import { jsonSerializer, type Serializer } from './serializer.js';
import { pathText } from './value-path.js';

const MARK = '~';
const MARK_CODE = 126;

export const structuredSerializer: Serializer = Object.freeze({
  name: 'structured',
  reads: 'text',
  encode(value: unknown): string {
    const writer = new Writer();
    const text = JSON.stringify(writer.write(value));
    return writer.isJson ? text : MARK + text;
  },
  decode(data: string | Uint8Array): unknown {
    const text = data as string;
    return text.charCodeAt(0) === MARK_CODE ? read(JSON.parse(text.slice(1))) : jsonSerializer.decode(text);
  },
});

const HIDDEN_ERROR_FIELDS = ['message', 'stack', 'cause', 'errors'] as const;

function isMarked(list: readonly unknown[]): boolean {
  const [first] = list;
  return typeof first === 'string' && first.charCodeAt(0) === MARK_CODE;
}

// -- writing

/** A part that cannot be stored. Callers add their step of the path while it is thrown. */
class Refusal extends Error {
  readonly path: (string | number)[] = [];
}

class Writer {
  isJson = true;

  /** The value in a form that JSON keeps. Throws a TypeError that names the part that cannot be stored. */
  write(value: unknown): unknown {
    try {
      return this.#part(value);
    } catch (error) {
      if (error instanceof RangeError) throw new TypeError('The value is circular or nested too deeply.');
      if (!(error instanceof Refusal)) throw error;
      const part = error.path.length === 0 ? 'The value' : `The value at ${pathText(error.path)}`;
      throw new TypeError(`${part} is ${error.message}, which cannot be stored.`);
    }
  }

  #part(value: unknown): unknown {
    switch (typeof value) {
      case 'string':
      case 'boolean':
        return value;
      case 'number': {
        const isKept = value - value === 0 && !Object.is(value, -0);
        return isKept ? value : this.#marked('Number', [Object.is(value, -0) ? '-0' : String(value)]);
      }
      case 'undefined':
        return this.#marked('undefined');
      case 'bigint':
        return this.#marked('BigInt', [String(value)]);
      case 'object':
        return value === null ? null : this.#object(value);
      default:
        throw new Refusal(`a ${typeof value}`);
    }
  }

  #object(value: object): unknown {
    if (Array.isArray(value)) {
      const items = this.#items(value);
      return isMarked(items) ? this.#marked('', items) : items;
    }
    const prototype = Object.getPrototypeOf(value);
    if (prototype !== Object.prototype && prototype !== null) {
      const built = this.#builtIn(value);
      if (built !== undefined) return built;
    }
    const { toJSON } = value as { toJSON?: unknown };
    if (typeof toJSON !== 'function') return this.#members(value);
    const form: unknown = toJSON.call(value, '');
    // A copy has no `toJSON`, which JSON would call again.
    return form === value ? this.#members({ ...value }) : this.#part(form);
  }

  /** Undefined for instances of other classes. */
  #builtIn(value: object): unknown {
    if (types.isDate(value)) {
      const ms = value.getTime();
      return this.#marked('Date', [Number.isNaN(ms) ? null : ms]);
    }
    if (types.isMap(value)) return this.#marked('Map', this.#items([...value]));
    if (types.isSet(value)) return this.#marked('Set', this.#items([...value]));
    if (ArrayBuffer.isView(value)) {
      const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
      const name = Buffer.isBuffer(value) ? 'Buffer' : String(Reflect.get(value, Symbol.toStringTag));
      return this.#marked(name, [bytes.toString('base64')]);
    }
    if (types.isAnyArrayBuffer(value))
      return this.#marked('ArrayBuffer', [Buffer.from(value).toString('base64')]);
    if (types.isRegExp(value)) return this.#marked('RegExp', [value.source, value.flags]);
    if (types.isNativeError(value)) return this.#error(value);
    if (types.isBoxedPrimitive(value)) return this.#part(value.valueOf());
    if (types.isPromise(value)) throw new Refusal('a promise (is an await missing?)');
    if (types.isWeakMap(value) || types.isWeakSet(value)) throw new Refusal('a weak collection');
    return undefined;
  }

  #error(error: Error): unknown {
    const hidden = HIDDEN_ERROR_FIELDS.filter((name) => Object.hasOwn(error, name));
    const values = hidden.map((name) => [name, Reflect.get(error, name)] as const);
    return this.#marked('Error', [
      error.name,
      this.#part(Object.fromEntries(values)),
      this.#part({ ...error }),
    ]);
  }

  #items(list: unknown[]): unknown[] {
    let written: unknown[] | undefined;
    let i = 0;
    try {
      for (; i < list.length; i++) {
        const item = list[i];
        const part = this.#part(item);
        if (part === item) continue;
        written ??= list.slice();
        written[i] = part;
      }
    } catch (error) {
      if (error instanceof Refusal) error.path.unshift(i);
      throw error;
    }
    return written ?? list;
  }

  #members(object: object): object {
    let written: Record<string, unknown> | undefined;
    let name = '';
    try {
      for (name of Object.keys(object)) {
        const member = (object as Record<string, unknown>)[name];
        if (typeof member === 'string') continue;
        const part = this.#part(member);
        if (part === member) continue;
        written ??= { ...object } as Record<string, unknown>;
        written[name] = part;
      }
    } catch (error) {
      if (error instanceof Refusal) error.path.unshift(name);
      throw error;
    }
    return written ?? object;
  }

  #marked(name: string, parts: readonly unknown[] = []): unknown[] {
    this.isJson = false;
    return [MARK + name, ...parts];
  }
}

// -- reading

/** Replaces marked lists, in place. Throws if a name is unknown: a later version may have written it. */
function read(part: unknown): unknown {
  if (typeof part !== 'object' || part === null) return part;
  if (!Array.isArray(part)) {
    const object = part as Record<string, unknown>;
    for (const name of Object.keys(object)) {
      const member = object[name];
      if (typeof member === 'object' && member !== null) object[name] = read(member);
    }
    return object;
  }
  if (!isMarked(part)) return readItems(part);
  const name = part[0].slice(1);
  const items = readItems(part.slice(1));
  if (name === '') return items;
  const make = makers.get(name);
  if (make === undefined)
    throw new TypeError(`This version of the serializer does not support the type ${name}.`);
  return make(items);
}

function readItems(items: unknown[]): unknown[] {
  for (let i = 0; i < items.length; i++) {
    const item = items[i];
    if (typeof item === 'object' && item !== null) items[i] = read(item);
  }
  return items;
}

type Maker = (items: unknown[]) => unknown;

const views: readonly (new (bytes: ArrayBuffer) => ArrayBufferView)[] = [
  ...[Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array],
  ...[Float32Array, Float64Array, BigInt64Array, BigUint64Array, DataView],
];

const makers: ReadonlyMap<string, Maker> = new Map<string, Maker>([
  ['undefined', () => undefined],
  ['Number', ([text]) => Number(text)],
  ['BigInt', ([text]) => BigInt(text as string)],
  ['Date', ([ms]) => new Date((ms as number | null) ?? Number.NaN)],
  ['Map', (entries) => new Map(entries as [unknown, unknown][])],
  ['Set', (items) => new Set(items)],
  ['RegExp', ([source, flags]) => new RegExp(source as string, flags as string)],
  ['Error', makeError],
  ['Buffer', ([text]) => Buffer.from(text as string, 'base64')],
  ['ArrayBuffer', ([text]) => bytesOf(text)],
  ...views.map((View): [string, Maker] => [View.name, ([text]) => new View(bytesOf(text))]),
]);

/** Copied, so that elements of several bytes are aligned. */
function bytesOf(text: unknown): ArrayBuffer {
  return new Uint8Array(Buffer.from(text as string, 'base64')).buffer;
}

const errorTypes: ReadonlyMap<unknown, ErrorConstructor> = new Map(
  [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError].map((type) => [type.name, type]),
);

function makeError([name, hidden, shown]: unknown[]): Error {
  const type = errorTypes.get(name);
  const error = name === 'AggregateError' ? new AggregateError([]) : new (type ?? Error)();
  if (error.name !== name) define(error, { name }, false);
  define(error, hidden as object, false);
  define(error, shown as object, true);
  return error;
}

/** Assignment would call setters, such as that of `__proto__`. */
function define(error: Error, members: object, enumerable: boolean): void {
  for (const [name, value] of Object.entries(members))
    Object.defineProperty(error, name, { value, writable: true, configurable: true, enumerable });
}
