/** What the writer and the reader of the structured format share. structured-serializer.ts describes the format. */

export const MARK = '~';
const MARK_CODE = 126;

export type MarkedArray = readonly [mark: string, ...items: unknown[]];

export function hasMark(text: string): boolean {
  return text.charCodeAt(0) === MARK_CODE;
}

export function isMarked(list: readonly unknown[]): list is MarkedArray {
  return typeof list[0] === 'string' && hasMark(list[0]);
}

/** Returns the IDs of the classes in encoded data. Quotes inside strings are escaped, so no string can match. */
export function classIdsIn(text: string): string[] {
  const marks = text.matchAll(
    /\["~(?:Class|Subclass|Entity|Collection|ScalarReference)",("(?:[^"\\]|\\.)*")/g,
  );
  return [...new Set(Array.from(marks, ([, id]) => id))].map((id) => JSON.parse(id));
}

/** The error classes that every process knows. */
export const ERROR_TYPES: ReadonlyMap<unknown, ErrorConstructor> = new Map(
  [Error, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError].map((type) => [
    type.name,
    type,
  ]),
);

/** The views that every process knows, besides `Buffer`. */
export const VIEW_TYPES: readonly (new (bytes: ArrayBuffer) => ArrayBufferView)[] = [
  ...[Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array],
  ...[Float32Array, Float64Array, BigInt64Array, BigUint64Array, DataView],
];
