/** Reads the marked data of the format that structured-serializer.ts describes. */
import { prototypeOf, UnknownClass } from './class-ids.js';
import { classIdsIn, ERROR_TYPES, isMarked, MARK, type MarkedArray, VIEW_TYPES } from './marks.js';
import { restoreState, WRAPPER_DECODERS } from './mikro-orm.js';

/** Creates a value from the items of its marked array, which have already been decoded. It may reuse them. */
export type Decoder = (items: unknown[]) => unknown;

/** Throws for an unknown type, which a newer version of the serializer may have written, and for an unknown class. */
export function readMarked(text: string): unknown {
  const reader = new Reader();
  try {
    const value = reader.read(parseMarked(text));
    // Another program may store a string such as '~5'.
    if (!reader.hasMarks) throw new TypeError(`The data starts with ${MARK}, but has no marked array.`);
    return value;
  } catch (error) {
    if (error instanceof UnknownClass) error.ids = classIdsIn(text);
    throw error;
  }
}

/** Returns the JSON of marked data, in which the marked arrays are not decoded yet. */
export function parseMarked(text: string): unknown {
  return JSON.parse(text.slice(MARK.length));
}

/** Returns undefined for a reference to an earlier instance, which only `readMarked` can decode. */
export function decoderOf([mark]: MarkedArray): Decoder | undefined {
  return decoders.get(mark);
}

/** Replaces each marked array, in place, with the value that it encodes. */
class Reader {
  hasMarks = false;
  readonly #instances: object[] = [];

  read(part: unknown): unknown {
    if (typeof part !== 'object' || part === null) return part;
    if (Array.isArray(part)) return isMarked(part) ? this.#marked(part) : this.#items(part);
    const object = part as Record<string, unknown>;
    for (const name of Object.keys(object)) {
      const member = object[name];
      if (typeof member === 'object' && member !== null) object[name] = this.read(member);
    }
    return object;
  }

  #marked(list: MarkedArray): unknown {
    const [mark, first, members] = list;
    this.hasMarks = true;
    if (mark === '~Ref' && Object.hasOwn(this.#instances, first as number))
      return this.#instances[first as number];
    // The object of the members becomes the instance. It exists before they are decoded, because they may refer to it.
    if (mark === '~Class' || mark === '~Entity') this.#instances.push(asInstance(members, first, members));
    const decode = decoderOf(list);
    if (decode === undefined)
      throw new TypeError(`This version of the serializer does not support the type ${mark.slice(1)}.`);
    return decode(this.#items(list.slice(1)));
  }

  #items(items: unknown[]): unknown[] {
    for (let i = 0; i < items.length; i++) {
      const item = items[i];
      if (typeof item === 'object' && item !== null) items[i] = this.read(item);
    }
    return items;
  }
}

const decodersByName: Record<string, Decoder> = {
  '': (items) => items,
  undefined: () => undefined,
  Number: ([text]) => Number(text),
  BigInt: ([text]) => BigInt(text as string),
  Date: ([ms]) => new Date((ms as number | null) ?? Number.NaN),
  Map: (entries) => new Map(entries as [unknown, unknown][]),
  Set: (items) => new Set(items),
  RegExp: ([source, flags]) => new RegExp(source as string, flags as string),
  Error: decodeError,
  Buffer: ([text]) => Buffer.from(text as string, 'base64'),
  ArrayBuffer: ([text]) => bytesOf(text),
  ...Object.fromEntries(
    VIEW_TYPES.map((View) => [View.name, ([text]: unknown[]) => new View(bytesOf(text))]),
  ),
  Object: ([members]) => Object.setPrototypeOf(members, null),
  Hidden: ([shown, hidden]) => define(shown as object, hidden, { enumerable: false }),
  Class: ([id, shown, hidden]) => define(asInstance(shown, id), hidden, { enumerable: false }),
  Subclass: ([id, base, shown, hidden]) => withMembers(asInstance(base, id, shown), shown, hidden),
  Entity: ([id, shown, state]) => restoreState(asInstance(shown, id), state as unknown[]),
  ...WRAPPER_DECODERS,
};
const decoders = new Map(Object.entries(decodersByName).map(([name, decode]) => [MARK + name, decode]));

function asInstance(object: unknown, classId: unknown, membersToCheck?: unknown): object {
  return Object.setPrototypeOf(object, prototypeOf(classId, membersToCheck as object | undefined));
}

/** Copies the bytes into a new ArrayBuffer, so that multi-byte elements are aligned. */
function bytesOf(text: unknown): ArrayBuffer {
  return new Uint8Array(Buffer.from(text as string, 'base64')).buffer;
}

function decodeError([name, hidden, shown]: unknown[]): object {
  const error = name === 'AggregateError' ? new AggregateError([]) : new (ERROR_TYPES.get(name) ?? Error)();
  if (error.name !== name) define(error, { name }, { enumerable: false });
  return withMembers(error, shown, hidden);
}

function withMembers(object: object, shown: unknown, hidden: unknown): object {
  return define(define(object, hidden, { enumerable: false }), shown, { enumerable: true });
}

/** Defines properties instead of assigning them, because an assignment would call setters such as `__proto__`. */
function define(object: object, members: unknown, { enumerable }: { readonly enumerable: boolean }): object {
  if (members === undefined) return object;
  for (const [name, value] of Object.entries(members as object))
    Object.defineProperty(object, name, { value, writable: true, configurable: true, enumerable });
  return object;
}
