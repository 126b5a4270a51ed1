/**
 * The states of tags that this process has seen, and since when each tag is unchanged. A loaded value is not stored if
 * one of its tags may have changed since the load began.
 *
 *   the tag has the state that was seen before     it is unchanged since then
 *   it has another one, with a last change         the server's clock says how long ago that was
 *   it was seen before, and is missing or new      its key was lost, and with it all changes until now
 *   it is new, and was not seen before             it was never changed
 *
 * In the last case the key may also have been lost, right after a change: docs/consistency.md.
 *
 * If the server reports the next change of a tag, its state is known until then, and values are compared with it without
 * asking the server.
 */
import { isTagName } from '../../../tag-names.js';
import { RecentMap } from './recent-map.js';
import type { StoredTag, TagState } from './tag-format.js';

interface SeenTag {
  /** '': its key was missing. */
  readonly generation: string;
  readonly expiries: number;
  unchangedSinceMs: number;
  /** When it was last seen. UNTIL_REPORTED: it is known. */
  seenMs: number;
  /** When its key was last read. */
  readMs: number;
}

/** The key of a tag lives at least this long after it was opened or changed. Longer than loads take. */
export const LEAST_LIFE_MS = 3_600_000;
/** Clocks run at rates within 5 % of each other. */
const LEAST_RATE = 0.95;
/** Some 200 bytes each, and up to twice as many. */
const LEAST_SEEN = 20_000;
/** Redis measures idle times in seconds. */
const IDLE_MS = 1_000;
const UNTIL_REPORTED = Number.POSITIVE_INFINITY;
const MISSING = { generation: '', expiries: 0, changedMs: 0 } as const;

export class SeenTags {
  readonly #now: () => number;
  readonly #changed: (tag: string) => void;
  /** By tag. */
  readonly #seen = new RecentMap<SeenTag>(LEAST_SEEN);
  #ended = 0;

  /** `now`: goes on while the process is suspended. `changed`: the tag has another state than was seen before. */
  constructor(now: () => number, changed: (tag: string) => void) {
    this.#now = now;
    this.#changed = changed;
  }

  get isEmpty(): boolean {
    return this.#seen.isEmpty;
  }

  has(tag: string): boolean {
    return this.#seen.get(tag) !== undefined;
  }

  /** Grows whenever a state may have ceased to be known. */
  get ended(): number {
    return this.#ended;
  }

  /** Whether the tag is known to have this state. */
  isCurrent({ tag, generation, expiries }: StoredTag): boolean {
    const seen = this.#seen.get(tag);
    return seen?.seenMs === UNTIL_REPORTED && seen.generation === generation && seen.expiries === expiries;
  }

  /** Whether the key of the tag has not been read for a while. If so, the caller must read it. */
  takeIdle(tag: string): boolean {
    const seen = this.#seen.get(tag);
    const nowMs = this.#now();
    if (seen === undefined || nowMs - seen.readMs < IDLE_MS) return false;
    seen.readMs = nowMs;
    return true;
  }

  /** The server has reported a change of this key; undefined: it reports none any more. */
  reported(key: string | undefined): void {
    // Also if the tag was forgotten meanwhile.
    if (key === undefined || isTagName(key)) this.#ended++;
    for (const seen of key === undefined ? this.#seen.values() : [this.#seen.get(key)])
      if (seen?.seenMs === UNTIL_REPORTED) seen.seenMs = this.#now();
  }

  /**
   * Returns since when the tag is unchanged. `state`: undefined if its key is missing. `serverMs`: the server's time, if
   * it is known. `isReported`: the server reports the next change. Then this must be called in the order of the stream.
   */
  see(tag: string, state: TagState | undefined, serverMs?: number, isReported = false): number {
    const { generation, expiries, changedMs } = state ?? MISSING;
    const nowMs = this.#now();
    const seenMs = isReported ? UNTIL_REPORTED : nowMs;
    const before = this.#seen.get(tag);
    const unchangedSinceMs = changedMs > 0 ? nowMs - leastAgeMs(changedMs, serverMs) : lostMs(before, nowMs);
    if (before?.generation === generation && before.expiries === expiries) {
      before.readMs = nowMs;
      before.seenMs = Math.max(before.seenMs, seenMs);
      before.unchangedSinceMs = Math.min(before.unchangedSinceMs, unchangedSinceMs);
      return before.unchangedSinceMs;
    }
    // A tag that is missing from the start is of no interest.
    if (before === undefined && state === undefined) return unchangedSinceMs;
    if (before !== undefined) this.reported(tag);
    this.#seen.set(tag, { generation, expiries, unchangedSinceMs, seenMs, readMs: nowMs });
    if (before !== undefined && before.generation !== MISSING.generation) this.#changed(tag);
    return unchangedSinceMs;
  }
}

function leastAgeMs(changedMs: number, serverMs = changedMs): number {
  // Both times were rounded down.
  return LEAST_RATE * Math.max(0, serverMs - changedMs - 1);
}

/** Until when changes of a tag may have been lost, if its key is missing or new. */
function lostMs(before: SeenTag | undefined, nowMs: number): number {
  // If there was a key, its life may be over.
  if (before === undefined || nowMs - before.seenMs >= LEAST_LIFE_MS) return Number.NEGATIVE_INFINITY;
  return before.generation === MISSING.generation ? before.unchangedSinceMs : nowMs;
}
