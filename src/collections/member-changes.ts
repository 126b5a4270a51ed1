/**
 * What one command has changed in a collection, as a primary sends it to its replicas. It states how members are now, so
 * applying it twice is harmless. Words are little endian.
 *
 *   [byte: kind] and for each member: [word: name length][word: value length, or GONE][name][value]
 */
import { Block, copyBytes } from '../base/index.js';
import type { Collection } from './collection.js';
import { isKind, Kind, MAX_COLLECTION_BYTES, SCORE_BYTES } from './format.js';

export const GONE = -1;
const LENGTHS_BYTES = 8;
const USUAL_BYTES = 16 * 1024;

export class MemberChanges {
  readonly #usual = Block.ofLength(USUAL_BYTES);
  block = this.#usual;
  length = 0;
  /** False if the whole collection has to be sent instead. */
  isComplete = false;

  /** @param isWanted If this is false, nothing is recorded. */
  begin(kind: Kind, isWanted: boolean): void {
    this.block = this.#usual;
    this.block.bytes[0] = kind;
    this.length = 1;
    this.isComplete = isWanted;
  }

  add(
    name: Block,
    nameAt: number,
    nameLength: number,
    value: Block,
    valueAt: number,
    valueLength: number,
  ): void {
    const at = this.length;
    const end = at + LENGTHS_BYTES + nameLength + Math.max(0, valueLength);
    if (end > MAX_COLLECTION_BYTES) this.isComplete = false;
    if (!this.isComplete) return;
    if (end > this.block.bytes.length) {
      const grown = Block.ofLength(Math.max(end, 2 * at));
      copyBytes(grown, 0, this.block, 0, at);
      this.block = grown;
    }
    const { block } = this;
    block.view.setInt32(at, nameLength, true);
    block.view.setInt32(at + 4, valueLength, true);
    copyBytes(block, at + LENGTHS_BYTES, name, nameAt, nameLength);
    if (valueLength > 0) copyBytes(block, at + LENGTHS_BYTES + nameLength, value, valueAt, valueLength);
    this.length = end;
  }

  /** Adds the member that `collection.records` describes, which begins at the offset `record`. */
  addRecord({ bytes, records }: Collection, record: number): void {
    const block = bytes.span(record, records.end - record);
    const shift = bytes.at - record;
    this.add(
      block,
      records.nameAt + shift,
      records.nameLength,
      block,
      records.valueAt + shift,
      records.valueLength,
    );
  }
}

/** Visits each change, whose value follows its name. Returns false if the bytes are malformed, or once `visit` does. */
export function everyChange(
  { view }: Block,
  at: number,
  length: number,
  visit: (nameAt: number, nameLength: number, valueLength: number) => boolean,
): boolean {
  const end = at + length;
  let place = at + 1;
  while (place + LENGTHS_BYTES <= end) {
    const nameLength = view.getInt32(place, true);
    const valueLength = view.getInt32(place + 4, true);
    const nameAt = place + LENGTHS_BYTES;
    place = nameAt + nameLength + Math.max(0, valueLength);
    if (nameLength < 0 || valueLength < GONE || place > end || !visit(nameAt, nameLength, valueLength))
      return false;
  }
  return place === end;
}

export function areValidChanges(block: Block, at: number, length: number): boolean {
  const kind = block.bytes[at];
  const hasValidValue = (nameAt: number, nameLength: number, valueLength: number): boolean => {
    if (valueLength === GONE || kind === Kind.HASH) return true;
    if (kind === Kind.SET) return valueLength === 0;
    return valueLength === SCORE_BYTES && !Number.isNaN(block.view.getFloat64(nameAt + nameLength, true));
  };
  return isKind(kind) && everyChange(block, at, length, hasValidValue);
}
