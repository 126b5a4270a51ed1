/**
 * Estimates how much heap memory a decoded value uses. The estimate is close for JSON values, and errs on the high side
 * for others. The length of the JSON string would be a poor estimate. An object with 20 short properties uses 1.1 times
 * that length, whereas `{}` uses 28 times that length.
 *
 * The numbers follow the memory layout of V8 in Node.js, where a word has 8 bytes and can hold a 32-bit integer
 * directly.
 *
 *   type          size in bytes
 *   string        16 + 1 per character (2 if any character is outside Latin-1), rounded up to whole words
 *   number        0 for a 32-bit integer, otherwise 16 (in a frozen array, too, each such number is a heap object)
 *   bigint        16 + its digits
 *   array         32 if it is empty, otherwise 48 + one word per element
 *   object        24 + one word per property; numeric names, and more than 128 properties, need a hash table
 *   object shape  counted only for the first object with these property names (see HeapMeter)
 *   Map, Set      160 + up to 56 per entry
 *   binary data   the whole underlying buffer
 */

const WORD_BYTES = 8;
const BOX_BYTES = 16;
const STRING_HEAD_BYTES = 16;
const OBJECT_HEAD_BYTES = 24;
/** V8 reserves room for four properties in an object that is created without any. */
const EMPTY_OBJECT_BYTES = 56;
const EMPTY_ARRAY_BYTES = 32;
const ELEMENTS_HEAD_BYTES = 16;
const COLLECTION_HEAD_BYTES = 160;
const COLLECTION_ENTRY_BYTES = 56;
/**
 * A view takes 96 bytes. The remaining bytes are for the view's ArrayBuffer object and for V8's off-heap allocations.
 */
const VIEW_HEAD_BYTES = 224;
/** V8 stores an object with more properties than this as a hash table. */
const MAX_FAST_PROPERTIES = 128;
/** The size of a property in a hash table. A slot takes three words, and 1/3 to 2/3 of the slots are empty. */
const TABLE_PROPERTY_BYTES = 72;
/** The memory that V8 uses for each property of a new shape, not counting the name of the property. */
const SHAPE_PROPERTY_BYTES = 132;
/**
 * The number of shapes that the meter remembers. Their hashes take 16 KB. If more shapes occur, some of them are
 * counted repeatedly.
 */
const SHAPES = 4096;

const beyondLatin1 = /[^\x00-\xff]/;
const index = /^(?:0|[1-9]\d{0,9})$/;

export function stringBytes(text: string): number {
  const characters = text.length * (beyondLatin1.test(text) ? 2 : 1);
  return STRING_HEAD_BYTES + Math.ceil(characters / WORD_BYTES) * WORD_BYTES;
}

export function primitiveBytes(value: unknown): number {
  switch (typeof value) {
    case 'string':
      return stringBytes(value);
    case 'number':
      return isSmallInteger(value) ? 0 : BOX_BYTES;
    case 'bigint':
      return BOX_BYTES + Math.ceil(value.toString(16).length / 16) * WORD_BYTES;
    default:
      return 0;
  }
}

/** Returns true if V8 can store a value directly in a word. It cannot store -0 that way. */
export function isSmallInteger(value: unknown): value is number {
  return typeof value === 'number' && Object.is(value | 0, value);
}

export function arrayBytes(elements: number): number {
  return elements <= 0 ? EMPTY_ARRAY_BYTES : EMPTY_ARRAY_BYTES + ELEMENTS_HEAD_BYTES + elements * WORD_BYTES;
}

/**
 * Estimates the size of objects. In V8, objects with the same property names in the same order share a shape (a hidden
 * class), which is stored only once. An object with unique names, such as a lookup table by id, needs its own shape.
 * That shape is far larger than the object itself. To tell these cases apart, the meter remembers a hash of each shape.
 */
export class HeapMeter {
  readonly #shapes = new Uint32Array(SHAPES);

  /** Returns the size of the object itself, without the values of its properties. */
  objectBytes(object: object, names: readonly PropertyKey[]): number {
    if (ArrayBuffer.isView(object)) return VIEW_HEAD_BYTES + object.buffer.byteLength;
    if (object instanceof ArrayBuffer || object instanceof SharedArrayBuffer) {
      return VIEW_HEAD_BYTES + object.byteLength;
    }
    if (Array.isArray(object)) return arrayBytes(names.length - 1);
    if (object instanceof Map || object instanceof Set) {
      return OBJECT_HEAD_BYTES + COLLECTION_HEAD_BYTES + object.size * COLLECTION_ENTRY_BYTES;
    }
    return names.length === 0 ? EMPTY_OBJECT_BYTES : OBJECT_HEAD_BYTES + this.#propertiesBytes(names);
  }

  #propertiesBytes(names: readonly PropertyKey[]): number {
    const isTable = names.length > MAX_FAST_PROPERTIES;
    const isNew = this.#isNewShape(names);
    let bytes = 0;
    for (const name of names) {
      if (typeof name !== 'string') bytes += WORD_BYTES;
      else if (isIndex(name)) bytes += TABLE_PROPERTY_BYTES;
      else {
        bytes += isTable ? TABLE_PROPERTY_BYTES : WORD_BYTES;
        if (isNew) bytes += stringBytes(name) + (isTable ? 0 : SHAPE_PROPERTY_BYTES);
      }
    }
    return bytes;
  }

  /** Remembers a shape by the FNV-1a hash of its property names. Returns true if it was not remembered before. */
  #isNewShape(names: readonly PropertyKey[]): boolean {
    let hash = 0x811c9dc5;
    for (const name of names) {
      if (typeof name !== 'string') continue;
      for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
      hash = Math.imul(hash ^ 0x1f, 0x01000193);
    }
    hash = (hash ^ (hash >>> 15)) >>> 0;
    const isNew = this.#shapes[hash % SHAPES] !== hash;
    this.#shapes[hash % SHAPES] = hash;
    return isNew;
  }
}

function isIndex(name: string): boolean {
  return name.charCodeAt(0) <= 0x39 && index.test(name);
}
