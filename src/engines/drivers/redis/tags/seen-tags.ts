/**
 * Remembers the tag states that this process has seen, and works out how long each tag has been unchanged. A loaded
 * value is not stored if any of its tags may have changed since the load began.
 *
 *   The tag has the same state as before.            It has been unchanged since it was first seen in that state.
 *   It has a new state with a time of last change.   The server's clock shows how long ago that change was.
 *   It was seen before, but is now missing or new.   Its key was lost, so it may have changed at any time until now.
 *   It is new, and was never seen before.            It is assumed never to have changed.
 *
 * The assumption in the last row is wrong if the tag's key was lost right after a change. For details of this
 * limitation, see docs/reference/guarantees.md.
 *
 * The key of a short-lived tag may expire a minute after a change. A new key therefore shows only that such a tag has not
 * changed within the last minute.
 *
 * While the server is tracking a tag's key, the remembered state stays valid until the server reports a change. During
 * that time, values are validated without asking the server.
 */
import { isShortLivedTagName, isTagName } from '../../../keys/tag-names.pure.js';
import { DELETED_TAG_MS } from '../lua/report-marks.js';
import { RecentMap } from './recent-map.js';
import type { StoredTag, TagState } from './tag-format.js';

interface SeenTag {
  /** The tag's generation, or `MISSING.generation` if the tag's key was missing. */
  readonly generation: string;
  readonly expiries: number;
  unchangedSinceMs: number;
  /** When the state was last confirmed, or UNTIL_REPORTED while the server is tracking the tag's key. */
  seenMs: number;
  /** When the tag's key was last read. */
  readMs: number;
}

/** Released libraries assume that no load takes this long, and that the key of a tag lives at least as long. */
const MIN_TAG_TTL_MS = 3_600_000;
/** The client's clock and the server's clock are assumed to differ in speed by at most 5%. */
const MIN_CLOCK_RATE = 0.95;
/** Each tag takes about 200 bytes, and up to twice this number of tags may be kept. */
const MIN_REMEMBERED_TAGS = 20_000;
const MIN_REMEMBERED_CHANGES = 2_000;
/** Redis measures idle times in seconds. */
const IDLE_MS = 1_000;
const UNTIL_REPORTED = Number.POSITIVE_INFINITY;
const MISSING = { generation: '', expiries: 0, changedMs: 0 } as const;

/** Returns the minimum TTL that the key of a tag has after a fill has used the tag or the tag has changed. */
export function minTtlMsOf(tag: string): number {
  return isShortLivedTagName(tag) ? DELETED_TAG_MS : MIN_TAG_TTL_MS;
}

export class SeenTags {
  /** Called when the known state of a tag may have become stale, or with undefined if that applies to all tags. */
  onEnded: (tag: string | undefined) => void = () => {};
  readonly #now: () => number;
  readonly #onChanged: (tag: string) => void;
  readonly #seen = new RecentMap<SeenTag>(MIN_REMEMBERED_TAGS);
  /** The tags that this process has changed without using them. They are kept apart, so that they displace no others. */
  readonly #onlyChanged = new RecentMap<SeenTag>(MIN_REMEMBERED_CHANGES);

  /**
   * @param now A clock that keeps running while the process is suspended.
   * @param onChanged Called when a tag is seen in a different state than before.
   */
  constructor(now: () => number, onChanged: (tag: string) => void) {
    this.#now = now;
    this.#onChanged = onChanged;
  }

  get isEmpty(): boolean {
    return this.#seen.isEmpty;
  }

  has(tag: string): boolean {
    return this.#seen.get(tag) !== undefined;
  }

  /** Returns true if the tag's key existed when it was last seen, and cannot have expired since. */
  expectsKey(tag: string): boolean {
    const seen = this.#seen.get(tag) ?? this.#onlyChanged.get(tag);
    if (seen === undefined || seen.generation === MISSING.generation) return false;
    return this.#now() - seen.seenMs < minTtlMsOf(tag);
  }

  /** Returns true if the tag is known to have this state. */
  isCurrent({ tag, generation, expiries }: StoredTag): boolean {
    const seen = this.#seen.get(tag);
    return seen?.seenMs === UNTIL_REPORTED && seen.generation === generation && seen.expiries === expiries;
  }

  /** Returns true if the tag's key has not been read for a while. The caller must then read it. */
  takeIdle(tag: string): boolean {
    const seen = this.#seen.get(tag);
    const nowMs = this.#now();
    if (seen === undefined || nowMs - seen.readMs < IDLE_MS) return false;
    seen.readMs = nowMs;
    return true;
  }

  /** Call this when the server reports a change of a key, or with undefined when it has stopped reporting changes. */
  reported(key: string | undefined): void {
    // This applies even if the tag has been forgotten in the meantime.
    if (key === undefined || isTagName(key)) this.onEnded(key);
    for (const seen of key === undefined ? this.#seen.values() : [this.#seen.get(key)])
      if (seen?.seenMs === UNTIL_REPORTED) seen.seenMs = this.#now();
  }

  /**
   * Records the state of a tag, and returns the start of the period in which the tag has not changed.
   *
   * @param state The state, or undefined if the tag's key is missing.
   * @param serverMs The server's current time, if it is known.
   */
  see(tag: string, state: TagState | undefined, serverMs?: number): number {
    const nowMs = this.#now();
    return this.#record(tag, state, serverMs, nowMs, nowMs);
  }

  /**
   * Like `see`, but for a tag whose next change the server will report. It must be called as soon as the reply has been
   * read, before any later push is handled.
   */
  seeTracked(tag: string, state: TagState | undefined): number {
    return this.#record(tag, state, undefined, this.#now(), UNTIL_REPORTED);
  }

  /** Like `see`, but for the state that this process has just given to a tag. */
  seeOwnChange(tag: string, state: TagState | undefined): void {
    if (state === undefined || this.has(tag)) {
      this.see(tag, state);
      return;
    }
    const nowMs = this.#now();
    const { generation, expiries } = state;
    this.#onlyChanged.set(tag, {
      generation,
      expiries,
      unchangedSinceMs: nowMs,
      seenMs: nowMs,
      readMs: nowMs,
    });
  }

  /** Returns what is known about a tag. From now on, the tag counts as used. */
  #use(tag: string): SeenTag | undefined {
    const changed = this.#onlyChanged.get(tag);
    if (changed === undefined) return this.#seen.get(tag);
    this.#onlyChanged.delete(tag);
    this.#seen.set(tag, changed);
    return changed;
  }

  #record(
    tag: string,
    state: TagState | undefined,
    serverMs: number | undefined,
    nowMs: number,
    seenMs: number,
  ): number {
    const { generation, expiries, changedMs } = state ?? MISSING;
    const before = this.#use(tag);
    const unchangedSinceMs =
      changedMs > 0
        ? nowMs - leastAgeMs(changedMs, serverMs)
        : Math.max(lostMs(tag, before, nowMs), expiredChangeMs(tag, nowMs));
    if (before?.generation === generation && before.expiries === expiries) {
      before.readMs = nowMs;
      before.seenMs = Math.max(before.seenMs, seenMs);
      before.unchangedSinceMs = Math.min(before.unchangedSinceMs, unchangedSinceMs);
      return before.unchangedSinceMs;
    }
    // There is no need to remember a tag whose key has never been seen.
    if (before === undefined && state === undefined) return unchangedSinceMs;
    if (before !== undefined) this.reported(tag);
    this.#seen.set(tag, { generation, expiries, unchangedSinceMs, seenMs, readMs: nowMs });
    if (before !== undefined && before.generation !== MISSING.generation) this.#onChanged(tag);
    return unchangedSinceMs;
  }
}

function leastAgeMs(changedMs: number, serverMs = changedMs): number {
  // Subtract 1 ms, because both timestamps were rounded down.
  return MIN_CLOCK_RATE * Math.max(0, serverMs - changedMs - 1);
}

/**
 * Returns the latest time of a change that may have been lost with an evicted key. Use this function for a tag whose key
 * is missing or new.
 */
function lostMs(tag: string, before: SeenTag | undefined, nowMs: number): number {
  // After its minimum TTL, the key may simply have expired.
  if (before === undefined || nowMs - before.seenMs >= minTtlMsOf(tag)) return Number.NEGATIVE_INFINITY;
  return before.generation === MISSING.generation ? before.unchangedSinceMs : nowMs;
}

/** Like `lostMs`, but for a change whose key has expired. For an ordinary tag, no load is assumed to be that old. */
function expiredChangeMs(tag: string, nowMs: number): number {
  return isShortLivedTagName(tag) ? nowMs - MIN_CLOCK_RATE * DELETED_TAG_MS : Number.NEGATIVE_INFINITY;
}
