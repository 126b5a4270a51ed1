/**
 * Repeats the invalidations that a former primary has acknowledged after its successor was promoted. After SENTINEL FAILOVER, both
 * accept writes for some seconds, and the stamps do not help against a value that was loaded in the new history:
 *
 *   another process   switches ── loads k on the new primary
 *   this process                                 changes the row ── deletes k on the old primary ── switches ── repeats that
 *
 * A repeated invalidation of a key makes only a loaded value stale, because anything else may have been stored later.
 * In a cluster, a primary stops accepting writes as soon as it hears of its successor, so nothing is repeated there.
 */
import { leaseClock, type TimeSource } from '../../time/time-source.js';
import type { Histories } from './history/histories.js';
import type { ServerHistory } from './history/server-history.js';
import { RecentMap } from './tags/recent-map.js';

/** Up to twice this number of keys and tags is kept. */
const MIN_REMEMBERED = 5_000;
/** The time of a promotion is known only to within a few round trips. */
const MARGIN_MS = 50;
const DEADLINE_MS = 5_000;

/** Sends the invalidation of a key or a tag again. */
export type Repeat = (name: string, deadlineMs: number) => Promise<unknown>;

interface Invalidation {
  readonly name: string;
  readonly repeat: Repeat;
  readonly acknowledgedMs: number;
  /** The history of the server that has acknowledged it, if that was known. */
  readonly historyId: string | undefined;
}

export class LateInvalidations {
  readonly #history: ServerHistory;
  readonly #histories: Histories;
  readonly #time: TimeSource;
  readonly #now: () => number;
  readonly #recent = new RecentMap<Invalidation>(MIN_REMEMBERED);

  constructor(history: ServerHistory, histories: Histories, time: TimeSource) {
    this.#history = history;
    this.#histories = histories;
    this.#time = time;
    this.#now = leaseClock(time);
  }

  acknowledged(name: string, repeat: Repeat): void {
    const { isChecked, current } = this.#history;
    if (isChecked)
      this.#recent.set(name, { name, repeat, acknowledgedMs: this.#now(), historyId: current?.id });
  }

  /** Call this for each new connection. The promise never rejects. */
  async connected(): Promise<void> {
    const recent = [...this.#recent.values()];
    if (recent.length === 0) return;
    try {
      const history = await this.#history.read(recent[0].name, DEADLINE_MS);
      // A former primary that has become a replica is not the end of the failover.
      if (history?.isPrimary === false) return;
      if (history?.mayBePromoted) {
        const ageMs = await this.#histories.ageMs(history, this.#time.now() + DEADLINE_MS);
        const sinceMs = this.#now() - ageMs - MARGIN_MS;
        const late = recent.filter((one) => one.acknowledgedMs >= sinceMs && one.historyId !== history.id);
        await Promise.all(late.map(({ name, repeat }) => repeat(name, DEADLINE_MS)));
      }
      for (const one of recent) if (this.#recent.get(one.name) === one) this.#recent.delete(one.name);
    } catch {
      // The next connection tries again.
    }
  }
}
