/**
 * Judges a stamp that is not that of the server on which it was found (see history.ts). All nodes of a cluster share one instance.
 *
 * Such a value is either from an earlier history, or has moved here with its slot. It is still valid only if neither server can have
 * lost a delete of it: another primary still has its history, and the history of this server began empty or before the load.
 *
 * Otherwise, it has been stale since this server's history began. After a restart, the uptime shows when that was. Redis does not
 * record the time of a promotion, so the first process that notices one stores the time in a key. If that key is lost, the history
 * seems younger, which can prolong a grace period but makes no value fresh.
 */
import { shortLivedTag, tagName } from '../../../keys/tag-names.pure.js';
import { leaseClock, leftMs, type TimeSource } from '../../../time/time-source.js';
import { type History, isStampOf } from './history.js';

/** The verdict on something that is still valid. Any other verdict is the time for which it has been stale. */
export const VALID = -1;
/** A reading of a server's history is relied on for this long. To hide a change, two failovers would have to fit into it. */
export const READING_MS = 1_000;
/** This exceeds the number of primaries that a cluster should have. */
const MAX_HISTORIES = 2_000;

/** Resolves to the present histories of some servers of the cluster. */
export type HistorySource = (deadlineMs: number) => Promise<readonly (History | undefined)[]>;

/** Resolves to the time since any process first called it for a key. */
export type FirstNotice = (key: string, deadlineMs: number) => Promise<number>;

export class Histories {
  readonly sources = new Set<HistorySource>();
  readonly #cachePrefix: string;
  readonly #firstNotice: FirstNotice;
  readonly #time: TimeSource;
  readonly #now: () => number;
  readonly #byId = new Map<string, History>();
  /** The requests for the time of a promotion that are in flight. */
  readonly #datings = new Map<History, Promise<void>>();
  #survey:
    | { readonly askedMs: number; readonly found: History[]; readonly done: Promise<unknown> }
    | undefined;

  constructor(cachePrefix: string, firstNotice: FirstNotice, time: TimeSource) {
    this.#cachePrefix = cachePrefix;
    this.#firstNotice = firstNotice;
    this.#time = time;
    this.#now = leaseClock(time);
  }

  known(id: string): History | undefined {
    return this.#byId.get(id);
  }

  /** Remembers a history that has just been read, and returns the one object that stands for it. */
  add(history: History): History {
    // A replica has the ID of its primary, but knows nothing of how that history began.
    if (!history.isPrimary) return history;
    const known = this.#byId.get(history.id);
    if (known !== undefined) return known;
    const [oldest] = this.#byId.keys();
    if (this.#byId.size >= MAX_HISTORIES) this.#byId.delete(oldest);
    this.#byId.set(history.id, history);
    if (history.mayBePromoted) this.#datings.set(history, this.#date(history));
    return history;
  }

  /** Resolves to the least time that has passed since a history began. */
  async ageMs(history: History, endMs: number): Promise<number> {
    const dating = this.#datings.get(history);
    if (dating !== undefined) await this.#waitBriefly(dating, endMs);
    return Math.max(0, Math.floor(this.#now() - history.beganMs));
  }

  /**
   * Resolves to the verdict on something that a server with this history holds.
   *
   * @param stamp It is undefined for a value that was stored without one.
   * @param highestAgeMs The longest time that can have passed since it was stored.
   */
  async judge(
    stamp: string | undefined,
    highestAgeMs: number,
    history: History,
    endMs: number,
  ): Promise<number> {
    if (stamp !== undefined && isStampOf(stamp, history)) return VALID;
    const ageMs = await this.ageMs(history, endMs);
    if (!history.beganEmpty && highestAgeMs >= ageMs) return ageMs;
    return stamp === undefined || (await this.continues(stamp, endMs)) ? VALID : ageMs;
  }

  /** Resolves to true if some primary still has the history with this stamp. */
  async continues(stamp: string, endMs: number): Promise<boolean> {
    const askedMs = this.#now();
    if (this.#survey === undefined || askedMs - this.#survey.askedMs >= READING_MS) {
      const found: History[] = [];
      const ask = async (source: HistorySource): Promise<void> => {
        for (const history of await source(READING_MS)) if (history?.isPrimary) found.push(history);
      };
      this.#survey = { askedMs, found, done: Promise.allSettled([...this.sources].map(ask)) };
    }
    const { found, done } = this.#survey;
    const isFound = (): boolean => found.some((history) => isStampOf(stamp, history));
    if (!isFound()) await this.#waitBriefly(done, endMs);
    return isFound();
  }

  async #date(history: History): Promise<void> {
    const key = tagName(this.#cachePrefix, shortLivedTag(`\0history:${history.id}`));
    try {
      // The caller may be handling a reply, or be about to send a command that has to follow ASKING.
      await undefined;
      const ageMs = await this.#firstNotice(key, READING_MS);
      history.beganMs = Math.min(history.beganMs, this.#now() - ageMs);
    } catch {
      // The history then counts from when this process noticed it.
    }
    this.#datings.delete(history);
  }

  /** Waits for at most half of the remaining time, so that another server's silence does not make a call miss its deadline. */
  #waitBriefly(work: Promise<unknown>, endMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#time.later(resolve, leftMs(endMs, this.#time) / 2, false);
      void work.then(() => {
        timer.cancel();
        resolve();
      });
    });
  }
}
