/**
 * A serializer for values that do not survive a JSON round trip. It writes plain JSON if that preserves the value.
 * Otherwise it writes `~`, followed by JSON in which each special value is replaced by a marked array. The first
 * element of a marked array is a string that consists of `~` and the name of the type:
 *
 *   { name: 'Ada' }              {"name":"Ada"}
 *   { at: new Date(7) }          ~{"at":["~Date",7]}
 *   [new Map([['a', 1n]])]       ~[["~Map",["a",["~BigInt","1"]]]]
 *   ['~Date']                    ~["~","~Date"]                       (an ordinary array that looks marked is escaped)
 *
 * Unlike the format of node:v8, this format can be read by any version of Node.js, and the decoded values can be frozen
 * and shared in the near cache. Compared with JSON, encoding costs one extra traversal of the value. Decoding costs an
 * extra traversal only if the string starts with `~`.
 */
import { types } from 'node:util';
import { jsonSerializer, type Serializer } from '../../engines/index.js';
import { formatPath } from './value-path.js';

const MARK = '~';
const MARK_CODE = 126;

/**
 * A serializer that preserves the types that JSON loses: dates, Maps, Sets, bigints, buffers and typed arrays, regular
 * expressions, errors, `NaN` and `undefined`. It can read values that were stored as JSON, so an existing cache can
 * switch to it at any time.
 *
 * An instance of your own class becomes a plain object with the instance's own enumerable properties. If the instance
 * has a `toJSON` method, the result of that method is stored instead. `encode` throws a `TypeError` for functions,
 * symbols, promises, weak collections and circular values.
 *
 * @example
 * const cache = createCache({ url: 'redis://localhost', serializer: structuredSerializer });
 * await cache.set('stock', new Map([['nuts', 12n]]));
 * await cache.get('stock'); // Map(1) { 'nuts' => 12n }
 */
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

// -- Encoding

/**
 * Thrown for a part of a value that cannot be stored. Each enclosing array or object adds an index or a property name
 * to `path`.
 */
class UnsupportedValue extends Error {
  readonly path: (string | number)[] = [];
}

class Writer {
  isJson = true;

  /**
   * Converts a value to a form that JSON preserves.
   *
   * @throws {TypeError} If a part of the value cannot be stored. The message gives its path.
   */
  write(value: unknown): unknown {
    try {
      return this.#part(value);
    } catch (error) {
      if (error instanceof RangeError) throw new TypeError('The value is circular or nested too deeply.');
      if (!(error instanceof UnsupportedValue)) throw error;
      const part = error.path.length === 0 ? 'The value' : `The value at the path ${formatPath(error.path)}`;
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
        throw new UnsupportedValue(`a ${typeof value}`);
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
    // If `toJSON` returned the instance itself, the instance is spread into a plain object. That drops the inherited
    // method, so JSON.stringify cannot call it again.
    return form === value ? this.#members({ ...value }) : this.#part(form);
  }

  /** Encodes an instance of a built-in class. Returns `undefined` for any other class. */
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
    if (types.isPromise(value)) throw new UnsupportedValue('a promise (is an await missing?)');
    if (types.isWeakMap(value) || types.isWeakSet(value)) throw new UnsupportedValue('a weak collection');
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
      if (error instanceof UnsupportedValue) error.path.unshift(i);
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
      if (error instanceof UnsupportedValue) error.path.unshift(name);
      throw error;
    }
    return written ?? object;
  }

  #marked(name: string, parts: readonly unknown[] = []): unknown[] {
    this.isJson = false;
    return [MARK + name, ...parts];
  }
}

// -- Decoding

/**
 * Replaces each marked array, in place, with the value that it encodes. Throws for an unknown type, which a newer
 * version of the serializer may have written.
 */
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
  const decode = decoders.get(name);
  if (decode === undefined)
    throw new TypeError(`This version of the serializer does not support the type ${name}.`);
  return decode(items);
}

function readItems(items: unknown[]): unknown[] {
  for (let i = 0; i < items.length; i++) {
    const item = items[i];
    if (typeof item === 'object' && item !== null) items[i] = read(item);
  }
  return items;
}

type Decoder = (items: unknown[]) => unknown;

const views: readonly (new (bytes: ArrayBuffer) => ArrayBufferView)[] = [
  ...[Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array],
  ...[Float32Array, Float64Array, BigInt64Array, BigUint64Array, DataView],
];

const decoders: ReadonlyMap<string, Decoder> = new Map<string, Decoder>([
  ['undefined', () => undefined],
  ['Number', ([text]) => Number(text)],
  ['BigInt', ([text]) => BigInt(text as string)],
  ['Date', ([ms]) => new Date((ms as number | null) ?? Number.NaN)],
  ['Map', (entries) => new Map(entries as [unknown, unknown][])],
  ['Set', (items) => new Set(items)],
  ['RegExp', ([source, flags]) => new RegExp(source as string, flags as string)],
  ['Error', decodeError],
  ['Buffer', ([text]) => Buffer.from(text as string, 'base64')],
  ['ArrayBuffer', ([text]) => bytesOf(text)],
  ...views.map((View): [string, Decoder] => [View.name, ([text]) => new View(bytesOf(text))]),
]);

/** Copies the bytes into a new ArrayBuffer, so that multi-byte elements are aligned. */
function bytesOf(text: unknown): ArrayBuffer {
  return new Uint8Array(Buffer.from(text as string, 'base64')).buffer;
}

const errorTypes: ReadonlyMap<unknown, ErrorConstructor> = new Map(
  [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError].map((type) => [type.name, type]),
);

function decodeError([name, hidden, shown]: unknown[]): Error {
  const type = errorTypes.get(name);
  const error = name === 'AggregateError' ? new AggregateError([]) : new (type ?? Error)();
  if (error.name !== name) define(error, { name }, { enumerable: false });
  define(error, hidden as object, { enumerable: false });
  define(error, shown as object, { enumerable: true });
  return error;
}

/** Defines properties instead of assigning them, because an assignment would call setters such as `__proto__`. */
function define(error: Error, members: object, { enumerable }: { readonly enumerable: boolean }): void {
  for (const [name, value] of Object.entries(members))
    Object.defineProperty(error, name, { value, writable: true, configurable: true, enumerable });
}
