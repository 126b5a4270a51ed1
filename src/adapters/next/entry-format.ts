/**
 * The keys and values that the Next.js handlers store, in the format `next1`.
 *
 * A value is an object. Its buffers, maps of buffers and long strings are stored as raw bytes, so that a page needs
 * neither escaping nor base64:
 *
 *   length of the header (32 bits, little-endian) | header as JSON: [other fields, parts] | the bytes of each part
 */

import { createHash } from 'node:crypto';
import { isUint8Array } from '../../base/index.js';
import type { Serializer } from '../../client/index.js';

/** The prefix of all keys, after the `prefix` option of the cache. */
export const KEY_PREFIX = 'next1:';
/** Entries and tag records are removed after this time, even if Next.js would keep them forever. */
export const MAX_LIFETIME_MS = 30 * 86_400_000;
/** The key of a `'use cache'` entry contains all arguments of the call, so it can be very long. */
const MAX_KEY_CHARS = 256;
const MIN_RAW_CHARS = 256;
const LENGTH_BYTES = 4;

/** A field's name, and its size in bytes. A map has a name and a size for each of its buffers. */
type Part =
  | readonly [field: string, kind: 'string' | 'bytes', size: number]
  | readonly [field: string, kind: 'map', sizes: [string, number][]];

export function keyFor(
  kind: 'tag' | 'stale' | 'invalidated' | 'use' | 'fetch' | 'image' | 'page',
  name: string,
): string {
  if (name.length <= MAX_KEY_CHARS && name.isWellFormed()) return `${kind}:${name}`;
  return `${kind}#${createHash('sha256').update(name, 'utf16le').digest('base64url')}`;
}

export const entrySerializer: Serializer = {
  name: 'Next.js',
  reads: 'bytes',

  encode(value) {
    const others: Record<string, unknown> = {};
    const parts: Part[] = [];
    const chunks: Uint8Array[] = [];
    const add = (bytes: Uint8Array): number => {
      chunks.push(bytes);
      return bytes.length;
    };
    for (const [field, item] of Object.entries(value as object)) {
      if (isUint8Array(item)) parts.push([field, 'bytes', add(item)]);
      else if (item instanceof Map)
        parts.push([field, 'map', [...item].map(([name, bytes]) => [name, add(bytes)])]);
      else if (typeof item === 'string' && item.length >= MIN_RAW_CHARS && item.isWellFormed())
        parts.push([field, 'string', add(Buffer.from(item))]);
      else others[field] = item;
    }
    const header = Buffer.from(JSON.stringify([others, parts]));
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32LE(header.length);
    return Buffer.concat([length, header, ...chunks]);
  },

  decode(data) {
    const { buffer, byteOffset, byteLength } = data as Uint8Array;
    const bytes = Buffer.from(buffer, byteOffset, byteLength);
    let at = LENGTH_BYTES;
    const take = (size: number): Buffer => bytes.subarray(at, (at += size));
    const [value, parts]: [Record<string, unknown>, Part[]] = JSON.parse(
      take(bytes.readUInt32LE(0)).toString(),
    );
    for (const [field, kind, size] of parts) {
      if (kind === 'map') value[field] = new Map(size.map(([name, itemSize]) => [name, take(itemSize)]));
      else value[field] = kind === 'string' ? take(size).toString() : take(size);
    }
    if (at !== byteLength) throw new RangeError(`The value has ${byteLength} bytes instead of ${at}.`);
    return value;
  },
};
