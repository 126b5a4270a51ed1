/** Reads and writes the records of a collection, which format.ts describes. A record is identified by its offset. */
import type { Block } from '../base/index.js';
import type { ValueBytes } from '../store/index.js';
import { DEAD, Kind, LONG, lengthBytes, NODE_BYTES, SCORE, SCORE_BYTES } from './format.js';

export class Records {
  kind: Kind = Kind.SET;
  /** These fields describe the record that was read last. The value of a sorted set's member is its score. */
  nameAt = 0;
  nameLength = 0;
  valueAt = 0;
  valueLength = 0;
  end = 0;
  readonly #bytes: ValueBytes;

  constructor(bytes: ValueBytes) {
    this.#bytes = bytes;
  }

  /** Returns false if the record is dead. */
  read(record: number): boolean {
    const bytes = this.#bytes;
    const { kind } = this;
    let at = this.#lengthsAt(record);
    const first = bytes.uint8(at++);
    let nameLength = first & LONG;
    if (nameLength === LONG) {
      nameLength = bytes.int32(at);
      at += 4;
    }
    let valueLength = kind === Kind.HASH ? bytes.uint8(at++) : 0;
    if (valueLength === LONG) {
      valueLength = bytes.int32(at);
      at += 4;
    }
    this.nameAt = at;
    this.nameLength = nameLength;
    this.end = at + nameLength + valueLength;
    this.valueAt = kind === Kind.SORTED_SET ? record + SCORE : at + nameLength;
    this.valueLength = kind === Kind.SORTED_SET ? SCORE_BYTES : valueLength;
    return first < DEAD;
  }

  /** Writes the lengths and the name of a new record, and reads it, so that the caller can add the value. */
  create(record: number, name: Block, nameAt: number, nameLength: number, valueLength: number): void {
    const at = this.#lengthsAt(record);
    this.#writeLength(at, nameLength);
    if (this.kind === Kind.HASH) this.#writeLength(at + lengthBytes(nameLength), valueLength);
    this.read(record);
    this.#bytes.write(this.nameAt, name, nameAt, nameLength);
  }

  markDead(record: number): void {
    const at = this.#lengthsAt(record);
    this.#bytes.setUint8(at, this.#bytes.uint8(at) | DEAD);
  }

  #lengthsAt(record: number): number {
    return this.kind === Kind.SORTED_SET ? record + NODE_BYTES : record;
  }

  #writeLength(at: number, length: number): void {
    this.#bytes.setUint8(at, Math.min(length, LONG));
    if (length >= LONG) this.#bytes.setInt32(at + 1, length);
  }
}
