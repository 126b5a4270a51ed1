/** Converts the values of a cache bounded in bytes. */

import { type Block, isUint8Array } from '../base/index.js';
import { CopyPool } from './copy-pool.js';
import type { ValueKind, ValueOfKind } from './options.js';
import { decodeText, LATIN1, type TextBytes } from './text-bytes.js';

export interface ValueCodec<V> {
  /** Writes the value and its form into `room`. False: it takes more than `maxBytes`. Throws for another type. */
  encode(value: V, room: TextBytes, maxBytes: number): boolean;
  /** Returns a copy: the block may be overwritten afterwards. */
  decode(block: Block, at: number, length: number, form: number): V;
}

const stringCodec: ValueCodec<string> = {
  encode(value, room, maxBytes) {
    if (typeof value !== 'string') throw new TypeError(refusal(value, 'strings'));
    return room.encode(value, maxBytes);
  },
  decode: decodeText,
};

const copies = new CopyPool();

const bytesCodec: ValueCodec<Uint8Array> = {
  encode(value, room, maxBytes) {
    if (!isUint8Array(value)) throw new TypeError(refusal(value, 'bytes (Uint8Array)'));
    if (value.length > maxBytes) return false;
    room.reserve(value.length);
    room.block.bytes.set(value);
    room.form = LATIN1;
    return true;
  },
  decode(block, at, length) {
    return copies.copyOf(block.bytes, at, length);
  },
};

export const valueCodecs: { readonly [Kind in ValueKind]: ValueCodec<ValueOfKind[Kind]> } = {
  string: stringCodec,
  bytes: bytesCodec,
};

function refusal(value: unknown, wanted: string): string {
  const kind =
    value === null ? 'null' : typeof value === 'object' ? (value as object).constructor?.name : typeof value;
  return `This cache stores ${wanted}, but the value is of type ${kind}. Convert the value, or use maxEntries instead of maxBytes.`;
}
