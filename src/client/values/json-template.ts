/**
 * Keeps a result of `JSON.parse` as a template, from which clones are built several times as fast as by parsing or by
 * json-cloner.pure.ts. A template is one flat array, so the garbage collector has few objects to visit:
 *
 *   { id: 7, rows: [{ a: 'x' }, 5] }
 *
 *   shape(id, rows)  7  undefined    LIST  2  undefined  5    shape(a)  'x'
 *
 * Each object or array starts with its builder, and has a slot for each of its values. JSON has no `undefined`, so that
 * marks a nested object or array. The nested ones follow in their order. Property names are kept in shapes, which all
 * templates share (json-shapes.ts). Clones share only primitive values with their template.
 *
 * The JSON of the structured format can be a template too. Each of its marked arrays is then built as the value that it encodes.
 */
import { classesIn, prototypeOf } from './class-ids.js';
import { arrayBytes, isSmallInteger, primitiveBytes, stringBytes } from './heap-bytes.pure.js';
import { cloneableBytes, cloneJson } from './json-cloner.pure.js';
import { Builder, buildNext, canGenerateCode, ShapeTable } from './json-shapes.js';
import { isMarked, type MarkedArray } from './marks.js';
import { type Decoder, decoderOf, parseMarked } from './structured-reader.js';

export interface JsonTemplate {
  /** The size of the template on the heap, including this object. */
  readonly bytes: number;
  /** Returns a value that equals the original one, and that the caller may modify. */
  copy(): unknown;
}

/** Limits the recursion, so that a clone can be built wherever the call stack is. */
const MAX_DEPTH = 64;
/** The size of a `Template` object. */
const TEMPLATE_BYTES = 40;
/** An array of numbers is kept outside the slots if at least this many of them would each need a heap object. */
const MIN_UNBOXED_NUMBERS = 4;

const PRIMITIVE_MARKS: ReadonlySet<string> = new Set(['~undefined', '~Number', '~BigInt']);

const digits = /^\d+$/;
const shapes = new ShapeTable();
let generatesCode: boolean | undefined;

/**
 * Returns the template of a result of `JSON.parse`. The template refers to no object or array of that value.
 *
 * Returns `undefined` if the template would take more than `maxBytes`, or if it is better to parse the value again. That
 * is so if it is deeply nested, or if it has integers as property names, which only `JSON.parse` stores compactly.
 */
export function templateOf(value: object, maxBytes: number): JsonTemplate | undefined {
  generatesCode ??= canGenerateCode();
  const writer = new TemplateWriter(maxBytes, { decodesMarks: false });
  return (generatesCode ? writer.add(value, 0) : writer.addClone(value)) ? writer.finish() : undefined;
}

/** Works like `templateOf` for marked data that has been decoded before. An instance that occurs twice also prevents a template. */
export function markedTemplateOf(text: string, maxBytes: number): JsonTemplate | undefined {
  const writer = new TemplateWriter(maxBytes, { decodesMarks: true });
  return writer.add(parseMarked(text) as object, 0) ? writer.finish(classesIn(text)) : undefined;
}

class Template implements JsonTemplate {
  readonly bytes: number;
  readonly #slots: readonly unknown[];

  constructor(slots: readonly unknown[], bytes: number) {
    this.bytes = bytes;
    this.#slots = slots;
  }

  copy(): unknown {
    return buildNext({ slots: this.#slots, at: 0 });
  }
}

/** The slots of an array are its length and its items. */
const LIST = new Builder((cursor) => {
  const first = cursor.at + 2;
  cursor.at = first + (cursor.slots[first - 1] as number);
  const items = cursor.slots.slice(first, cursor.at);
  for (let i = 0; i < items.length; i++) if (items[i] === undefined) items[i] = buildNext(cursor);
  return items;
});

/** The only slot is an array of numbers, which V8 stores without a heap object for each. */
const NUMBERS = new Builder((cursor) => {
  cursor.at += 2;
  return (cursor.slots[cursor.at - 1] as number[]).slice();
});

/** The slots of an object without a shape are the number of its properties, their names, and their values. */
const SHAPELESS = new Builder((cursor) => {
  const { slots } = cursor;
  const count = slots[cursor.at + 1] as number;
  const first = cursor.at + 2;
  cursor.at = first + 2 * count;
  const object: Record<string, unknown> = {};
  for (let at = first; at < first + count; at++) {
    const name = slots[at] as string;
    const value = slots[at + count] === undefined ? buildNext(cursor) : slots[at + count];
    // An assignment would reach a setter or a read-only property of Object.prototype.
    if (Object.hasOwn(Object.prototype, name)) defineOwn(object, name, value);
    else object[name] = value;
  }
  return object;
});

/** The only slot is a decoder. The list of its items follows. */
const DECODED = new Builder((cursor) => {
  cursor.at += 2;
  return (cursor.slots[cursor.at - 1] as Decoder)(buildNext(cursor) as unknown[]);
});

/** Dates are so common that they skip the list of items. The only slot is the time. */
const DATE = new Builder((cursor) => {
  cursor.at += 2;
  return new Date(cursor.slots[cursor.at - 1] as number);
});

/** The only slot is a primitive value that JSON lacks, such as a bigint. */
const PRIMITIVE = new Builder((cursor) => {
  cursor.at += 2;
  return cursor.slots[cursor.at - 1];
});

/** The only slot is the whole value. This is for processes that forbid generating code. */
const CLONED = new Builder((cursor) => cloneJson(cursor.slots[1] as object));

/** Writes a template in one pass over a value. The methods that add something return false if there can be no template. */
class TemplateWriter {
  readonly #maxBytes: number;
  readonly #decodesMarks: boolean;
  readonly #slots: unknown[] = [];
  /** The size of everything but the array of slots. */
  #bytes = TEMPLATE_BYTES;

  constructor(maxBytes: number, { decodesMarks }: { readonly decodesMarks: boolean }) {
    this.#maxBytes = maxBytes;
    this.#decodesMarks = decodesMarks;
  }

  add(value: object, depth: number): boolean {
    if (depth > MAX_DEPTH) return false;
    if (!Array.isArray(value)) return this.#addObject(value, depth);
    return this.#decodesMarks && isMarked(value)
      ? this.#addMarked(value, depth)
      : this.#addArray(value, depth);
  }

  addClone(value: object): boolean {
    this.#bytes += cloneableBytes(value);
    if (this.#bytes === Number.POSITIVE_INFINITY || !this.#hasRoom(2)) return false;
    this.#slots.push(CLONED, cloneJson(value));
    return true;
  }

  /** @param retained These values are only kept alive. */
  finish(retained: readonly unknown[] = []): Template {
    this.#slots.push(...retained);
    // An array that has grown has spare capacity, and its copy has none.
    return new Template(this.#slots.slice(), this.#bytes + arrayBytes(this.#slots.length));
  }

  #addMarked(list: MarkedArray, depth: number): boolean {
    const [mark, ...items] = list;
    const decode = decoderOf(list);
    if (decode === undefined) return false;
    const builder = mark === '~Class' ? builderOfInstance(items) : undefined;
    if (builder !== undefined) {
      this.#slots.push(builder);
      return this.#addValues(Object.values(items[1] as object), depth);
    }
    if (mark !== '~Date' && !PRIMITIVE_MARKS.has(mark)) {
      this.#slots.push(DECODED, decode);
      return this.#addArray(items, depth);
    }
    const slot = mark === '~Date' ? Number(decode(items)) : decode(items);
    this.#slots.push(mark === '~Date' ? DATE : PRIMITIVE, slot);
    this.#bytes += primitiveBytes(slot);
    return this.#hasRoom(0);
  }

  #addArray(items: readonly unknown[], depth: number): boolean {
    if (!this.#hasRoom(items.length)) return false;
    if (isWorthUnboxing(items)) {
      this.#slots.push(NUMBERS, unboxed(items));
      this.#bytes += arrayBytes(items.length);
      return this.#hasRoom(0);
    }
    this.#slots.push(LIST, items.length);
    return this.#addValues(items, depth);
  }

  #addObject(object: object, depth: number): boolean {
    const names = Object.keys(object);
    if (!this.#hasRoom(names.length) || startsWithInteger(names)) return false;
    const builder = shapes.builderOf(names);
    if (builder !== undefined) this.#slots.push(builder);
    else {
      this.#slots.push(SHAPELESS, names.length);
      for (const name of names) {
        this.#slots.push(name);
        this.#bytes += stringBytes(name);
      }
    }
    return this.#addValues(Object.values(object), depth);
  }

  #addValues(values: readonly unknown[], depth: number): boolean {
    let hasNested = false;
    for (let i = 0; i < values.length; i++) {
      const value = values[i];
      if (isNested(value)) {
        hasNested = true;
        this.#slots.push(undefined);
      } else if (isSmallInteger(value)) {
        // An integer is boxed if other objects have a fraction in the same property. The operator unboxes it.
        this.#slots.push(value | 0);
      } else {
        if (value === undefined) return false;
        this.#slots.push(value);
        this.#bytes += primitiveBytes(value);
      }
    }
    for (let i = 0; hasNested && i < values.length; i++) {
      const value = values[i];
      if (isNested(value) && !this.add(value, depth + 1)) return false;
    }
    return this.#hasRoom(0);
  }

  #hasRoom(moreSlots: number): boolean {
    return this.#bytes + arrayBytes(this.#slots.length + moreSlots) <= this.#maxBytes;
  }
}

/** A shape builds an instance several times as fast as its decoder, but knows no hidden properties. */
function builderOfInstance([classId, shown, hidden]: readonly unknown[]): Builder | undefined {
  const names = Object.keys(shown as object);
  return hidden === undefined && !startsWithInteger(names)
    ? shapes.builderOf(names, prototypeOf(classId))
    : undefined;
}

function isNested(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

/** An object lists its integer names before all others. */
function startsWithInteger(names: readonly string[]): boolean {
  return names.length > 0 && names[0].charCodeAt(0) <= 0x39 && digits.test(names[0]);
}

function isWorthUnboxing(items: readonly unknown[]): items is readonly number[] {
  let boxed = 0;
  for (let i = 0; i < items.length; i++) {
    const item = items[i];
    if (typeof item !== 'number') return false;
    if (!isSmallInteger(item)) boxed++;
  }
  return boxed >= MIN_UNBOXED_NUMBERS;
}

/** `slice` alone would keep the representation of the original, whose numbers V8 may have boxed by now. */
function unboxed(numbers: readonly number[]): number[] {
  const result: number[] = [];
  for (let i = 0; i < numbers.length; i++) result.push(numbers[i]);
  return result.slice();
}

function defineOwn(object: object, name: string, value: unknown): void {
  // The descriptor has no prototype, because it would inherit a `get` or `set` that was added to Object.prototype.
  const descriptor = { __proto__: null, value, writable: true, enumerable: true, configurable: true };
  Object.defineProperty(object, name, descriptor);
}
