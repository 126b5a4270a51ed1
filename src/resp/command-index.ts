import { assert, type Block } from '../base/index.js';

/**
 * Finds the value of a command name in bytes of any case, without making a string: a perfect hash, so one probe
 * decides. The constructor tries multipliers until no two names share a slot, and doubles the table if none works.
 */
export class CommandIndex<T> {
  readonly #values: (T | undefined)[];
  /** Per slot: offset and length of its name in `#names`. */
  readonly #starts: Int32Array;
  readonly #lengths: Int32Array;
  readonly #names: Uint8Array;
  readonly #multiplier: number = 0;
  readonly #shift: number = 0;
  readonly #longest: number = 0;

  /** Names are ASCII and differ in more than case. */
  constructor(entries: Iterable<readonly [name: string, value: T]>) {
    const list = [...entries];
    const names = list.map(([name]) => Uint8Array.from(name, (char) => fold(char.charCodeAt(0))));
    assert(
      new Set(list.map(([name]) => name.toLowerCase())).size === list.length,
      'a command name is given twice',
    );
    const { bits, multiplier } = perfectHash(names);
    this.#multiplier = multiplier;
    this.#shift = 32 - bits;
    this.#longest = names.reduce((longest, name) => Math.max(longest, name.length), 0);
    this.#values = new Array<T | undefined>(1 << bits).fill(undefined);
    this.#starts = new Int32Array(1 << bits);
    this.#lengths = new Int32Array(1 << bits).fill(-1);
    this.#names = new Uint8Array(names.reduce((sum, name) => sum + name.length, 0));
    let start = 0;
    names.forEach((name, i) => {
      const slot = hash(name, 0, name.length, multiplier) >>> this.#shift;
      this.#values[slot] = list[i]?.[1];
      this.#starts[slot] = start;
      this.#lengths[slot] = name.length;
      this.#names.set(name, start);
      start += name.length;
    });
  }

  find(block: Block, at: number, length: number): T | undefined {
    if (length > this.#longest) return undefined;
    const bytes = block.bytes;
    const slot = hash(bytes, at, length, this.#multiplier) >>> this.#shift;
    if (this.#lengths[slot] !== length) return undefined;
    const names = this.#names;
    const start = this.#starts[slot];
    for (let i = 0; i < length; i++) {
      if (names[start + i] !== fold(bytes[at + i])) return undefined;
    }
    return this.#values[slot];
  }
}

function fold(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte | 0x20 : byte;
}

function hash(bytes: Uint8Array, at: number, length: number, multiplier: number): number {
  let hash = length;
  // `| 0x20` also changes other characters. The name is compared afterwards, so this does no harm.
  for (let i = at; i < at + length; i++) hash = Math.imul(hash ^ (bytes[i] | 0x20), multiplier);
  return hash;
}

const TRIES_PER_SIZE = 2000;

function perfectHash(names: readonly Uint8Array[]): { bits: number; multiplier: number } {
  // With fewer slots, almost every multiplier would fail.
  let bits = Math.ceil(Math.log2(2 * names.length + names.length ** 2 / 16 + 2));
  for (; ; bits++) {
    assert(bits < 24, 'no perfect hash found: two names differ only in bytes that the hash folds');
    // Per slot: the last try that used it. So a failed try needs no cleanup.
    const taken = new Uint16Array(1 << bits);
    for (let i = 1; i <= TRIES_PER_SIZE; i++) {
      const multiplier = Math.imul(2 * i - 1, 0x9e3779b1) | 1;
      if (isPerfect(names, bits, multiplier, taken, i)) return { bits, multiplier };
    }
  }
}

function isPerfect(
  names: readonly Uint8Array[],
  bits: number,
  multiplier: number,
  taken: Uint16Array,
  attempt: number,
): boolean {
  for (const name of names) {
    const slot = hash(name, 0, name.length, multiplier) >>> (32 - bits);
    if (taken[slot] === attempt) return false;
    taken[slot] = attempt;
  }
  return true;
}
