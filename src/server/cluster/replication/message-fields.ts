/**
 * Writes and reads the fields of the messages on replication streams. Each message starts with a byte for the format and
 * a byte for its kind. Words have 4 bytes and numbers have 8 (float64), both little endian.
 */
import { Block, copyBytes } from '../../../base/index.js';
import { BusError } from '../../bus/bus-error.js';
import type { Room } from '../../bus/message-buffers.js';
import { type EffectGroup, EffectReader } from './effects.js';

const FORMAT = 1;

export const HEAD_BYTES = 2;
export const WORD_BYTES = 4;
export const NUMBER_BYTES = 8;

export class Writer {
  readonly bytes: Uint8Array;
  readonly #block: Block;
  #at = 0;

  constructor(kind: number, length: number, room: Room | undefined) {
    // Every byte is overwritten.
    this.bytes = room?.(length) ?? Buffer.allocUnsafe(length);
    this.#block = new Block(this.bytes);
    this.byte(FORMAT);
    this.byte(kind);
  }

  byte(value: number): void {
    this.bytes[this.#at++] = value;
  }

  word(value: number): void {
    this.#block.view.setUint32(this.#at, value, true);
    this.#at += WORD_BYTES;
  }

  numbers(...values: readonly number[]): void {
    for (const value of values) {
      this.#block.view.setFloat64(this.#at, value, true);
      this.#at += NUMBER_BYTES;
    }
  }

  group({ block, at, length }: EffectGroup): void {
    this.word(length);
    copyBytes(this.#block, this.#at, block, at, length);
    this.#at += length;
  }
}

export class Reader {
  readonly #block: Block;
  readonly #effects = new EffectReader();
  #at = 0;

  constructor(block: Block) {
    this.#block = block;
  }

  get left(): number {
    return this.#block.bytes.length - this.#at;
  }

  /** Reads the head of the message, and returns its kind. */
  kind(): number {
    const format = this.byte();
    if (format !== FORMAT)
      throw new BusError('version', `replication in format ${format}, and ours is ${FORMAT}`);
    return this.byte();
  }

  end(): void {
    if (this.left !== 0) garbage('extra bytes after the end of the replication message');
  }

  byte(): number {
    return this.#block.view.getUint8(this.#take(1));
  }

  /** A byte in which only these bits may be set. */
  flags(known: number): number {
    const flags = this.byte();
    return (flags & ~known) === 0 ? flags : garbage('an unknown flag');
  }

  word(): number {
    return this.#block.view.getUint32(this.#take(WORD_BYTES), true);
  }

  count(): number {
    const value = this.#block.view.getFloat64(this.#take(NUMBER_BYTES), true);
    return Number.isSafeInteger(value) && value >= 0 ? value : garbage(`${value} is not a count`);
  }

  /** A time in ms, or -1. */
  time(): number {
    const value = this.#block.view.getFloat64(this.#take(NUMBER_BYTES), true);
    return Number.isFinite(value) && value >= -1 ? value : garbage(`${value} is not a time`);
  }

  /** Reads `count` groups, and checks every effect. */
  groups(count: number): EffectGroup[] {
    if (count * WORD_BYTES > this.left) garbage(`${count} writes in ${this.left} bytes`);
    const groups: EffectGroup[] = [];
    for (let i = 0; i < count; i++) {
      const length = this.word();
      if (length === 0) garbage('an empty write');
      const at = this.#take(length);
      const problem = this.#effects.problemOf(this.#block, at, at + length);
      if (problem !== undefined) garbage(problem);
      groups.push({ block: this.#block, at, length });
    }
    return groups;
  }

  #take(length: number): number {
    if (length > this.left) garbage('it is incomplete');
    const at = this.#at;
    this.#at += length;
    return at;
  }
}

export function garbage(detail: string): never {
  throw new BusError('garbage', detail);
}
