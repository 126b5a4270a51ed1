/**
 * Guesses which tables no process reads from the cache, such as one of sessions. A writer leaves the flag on such tables *standing*
 * instead of lowering it, so its writes need no mark, and most of them no message either.
 *
 *   ordinary ──enough writes──> standing ──reads lose hits to the flag, and ask for its end──> ordinary, for twice as many writes
 *
 * A wrong guess costs a few hits. It cannot make a result stale, because a standing flag is a flag like any other.
 */
import { EVERY_TABLE, tableOfEntry } from './flags.pure.js';

/** A table that is written less often than this gains nothing. */
const FIRST_PAUSE = 20;
const MAX_PAUSE = 5_000;
/** A flag that has stood for this many times its pause was a good guess, so the next pause is the shortest one again. */
const GOOD_GUESS = 10;
const MAX_GUESSES = 1_000;

/** What this process knows about the writes that change one set of tables. */
export interface Guess<Flag> {
  readonly tables: readonly string[];
  flag: Flag | undefined;
  /** The number of writes since a read last asked. The first `pause` of them are ordinary ones. */
  writes: number;
  pause: number;
}

export class UnreadTables<Flag extends { readonly number: number }> {
  readonly #guesses = new Map<string, Guess<Flag>>();

  /** Counts a write with these entries. It returns a guess if their tables seem to be unread. */
  onWrite(entries: readonly string[]): Guess<Flag> | undefined {
    if (entries.includes(EVERY_TABLE)) return undefined;
    const tables = [...new Set(entries.map(tableOfEntry))].sort();
    const key = tables.join();
    const guess = this.#guesses.get(key) ?? { tables, flag: undefined, writes: 0, pause: this.firstPause() };
    if (this.#guesses.size < MAX_GUESSES) this.#guesses.set(key, guess);
    return ++guess.writes > guess.pause ? guess : undefined;
  }

  /** Returns the flag with this number, unless it no longer stands. From now on, it does not. */
  onAsked(number: number): Flag | undefined {
    const guess = [...this.#guesses.values()].find(({ flag }) => flag?.number === number);
    if (guess === undefined) return undefined;
    const { flag, writes, pause } = guess;
    guess.pause = writes > GOOD_GUESS * pause ? this.firstPause() : Math.min(2 * pause, this.maxPause());
    guess.writes = 0;
    guess.flag = undefined;
    return flag;
  }

  // Tests override the next two methods, so that flags stand often.

  firstPause(): number {
    return FIRST_PAUSE;
  }

  maxPause(): number {
    return MAX_PAUSE;
  }
}
