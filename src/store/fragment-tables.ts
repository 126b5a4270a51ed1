/**
 * Finds the nth fragment of a large entry in constant time, so that SETBIT, GETRANGE and APPEND do not get slower as a
 * value grows.
 *
 *   table 3   [ a, b, c ]
 *   chain       a -> b -> c -> d -> e        a, b and c store the number 3 and their position; d and e store 0
 *
 * A table lists the beginning of one chain. It is created and extended when a distant fragment is first needed, so
 * values that are only read and written as a whole have none. Tables are on the JavaScript heap, outside of the memory
 * budget. They take about 8 bytes per fragment, which is 0.05 % of the value in a store of 256 MB or more.
 */
import type { Arena } from './arena.js';
import { NEXT, ORDINAL, type Ref, TABLE } from './layout.js';

/** Up to this many links are followed without a table. */
const MAX_WALKED = 16;

export class FragmentTables {
  readonly #arena: Arena;
  /** Indexed by the number of the table, from 1. */
  #tables: Ref[][] = [[]];
  #freeNumbers: number[] = [];

  constructor(arena: Arena) {
    this.#arena = arena;
  }

  /** The fragment that is `ordinal` links behind the first of a chain. It must exist. */
  find(first: Ref, ordinal: number): Ref {
    if (ordinal <= MAX_WALKED) {
      let fragment = first;
      for (let i = 0; i < ordinal; i++) fragment = this.#word(fragment, NEXT);
      return fragment;
    }
    const number = this.#word(first, TABLE) || this.#create(first);
    const table = this.#tables[number];
    while (table.length <= ordinal) this.#list(number, this.#word(table[table.length - 1], NEXT));
    return table[ordinal];
  }

  /** Must be called after a fragment was copied to another cell. */
  moved(to: Ref): void {
    const number = this.#word(to, TABLE);
    if (number !== 0) this.#tables[number][this.#word(to, ORDINAL)] = to;
  }

  /** Must be called before a fragment and all that follow it are freed. */
  cut(fragment: Ref): void {
    const number = this.#word(fragment, TABLE);
    if (number === 0) return;
    const ordinal = this.#word(fragment, ORDINAL);
    this.#tables[number].length = ordinal;
    if (ordinal === 0) this.#freeNumbers.push(number);
  }

  clear(): void {
    this.#tables = [[]];
    this.#freeNumbers = [];
  }

  #create(first: Ref): number {
    const number = this.#freeNumbers.pop() ?? this.#tables.push([]) - 1;
    this.#list(number, first);
    return number;
  }

  #list(number: number, fragment: Ref): void {
    const words = this.#arena.wordsOf(fragment);
    const at = this.#arena.wordAt(fragment);
    words[at + TABLE] = number;
    words[at + ORDINAL] = this.#tables[number].push(fragment) - 1;
  }

  #word(fragment: Ref, word: number): number {
    return this.#arena.wordsOf(fragment)[this.#arena.wordAt(fragment) + word];
  }
}
