/**
 * Support for processes in which a test framework replaces the global clock and timers, as `jest.useFakeTimers()` and
 * `vi.useFakeTimers()` do. The replacement can happen before or after the library is imported, and any number of times.
 */

/** A clock such as the global `performance` object. */
export interface ClockSource {
  now(): number;
}

/**
 * A clock that follows whichever source is installed, and never goes back. A fake source starts at 0 and stands still
 * until the test advances it, so readings of different sources cannot be compared. This clock adds up their progress:
 *
 *   source     real    real    fake    fake    real
 *   reading    900     910     0       5000    915
 *   result     900     910     910     5910    5915
 */
export class FollowingClock {
  /** The last readings of the sources that are not installed now. */
  readonly #earlierMs = new WeakMap<ClockSource, number>();
  #source: ClockSource;
  /** Reads the source after it was replaced. Jest deletes the properties of its fakes when a test file has finished. */
  #readReplaced: () => number;
  #readingMs = 0;
  /** The result minus the reading of the current source. It is 0 in a process without fake timers. */
  #offsetMs = 0;

  constructor(source: ClockSource) {
    this.#source = source;
    this.#readReplaced = source.now.bind(source);
  }

  now(source: ClockSource): number {
    if (source !== this.#source) this.#switchTo(source);
    return this.#resultOf(source.now());
  }

  #resultOf(readingMs: number): number {
    // A fake source goes back to 0 when the test clears all timers.
    if (readingMs < this.#readingMs) this.#offsetMs += Math.ceil(this.#readingMs - readingMs);
    this.#readingMs = readingMs;
    return readingMs + this.#offsetMs;
  }

  #switchTo(source: ClockSource): void {
    // The test may have advanced the old source since it was last read.
    const nowMs = this.#resultOf(this.#readReplaced());
    this.#earlierMs.set(this.#source, this.#readingMs);
    this.#source = source;
    this.#readReplaced = source.now.bind(source);
    this.#readingMs = this.#earlierMs.get(source) ?? 0;
    // With a whole number, the durations that a test advances by are not subject to rounding errors.
    this.#offsetMs = Math.ceil(nowMs - this.#readingMs);
  }
}

/**
 * Returns `owner[name]`, or the original if that is a fake. Jest and Vitest both use `@sinonjs/fake-timers`, whose fakes
 * have a `clock` property that keeps the original as `_name`.
 */
export function unfaked<Owner, Name extends keyof Owner & string>(owner: Owner, name: Name): Owner[Name] {
  const { clock } = owner[name] as { readonly clock?: Readonly<Record<string, Owner[Name] | undefined>> };
  return clock?.[`_${name}`] ?? owner[name];
}
