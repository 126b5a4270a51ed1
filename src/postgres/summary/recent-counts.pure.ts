/** Turns counters that only grow into their increase since the last turn but one. */

type Counters = Readonly<Record<string, number>>;

export class RecentCounts {
  /** Where the recent time begins. */
  sinceMs: number;
  /** When `turn` was last called. */
  turnedMs: number;
  #older = new WeakMap<object, Counters>();
  #newer = new WeakMap<object, Counters>();

  constructor(nowMs: number) {
    this.sinceMs = this.turnedMs = nowMs;
  }

  /** @param owner Identifies the counters, as in `turn`. */
  of<T extends Counters>(owner: object, counters: T): T {
    const older = new Map(Object.entries(this.#older.get(owner) ?? {}));
    const increases = Object.entries(counters).map(([name, count]) => [name, count - (older.get(name) ?? 0)]);
    return Object.fromEntries(increases);
  }

  turn(nowMs: number, all: readonly (readonly [owner: object, counters: Counters])[]): void {
    [this.sinceMs, this.turnedMs] = [this.turnedMs, nowMs];
    this.#older = this.#newer;
    this.#newer = new WeakMap(all.map(([owner, counters]) => [owner, { ...counters }]));
  }
}
