/**
 * A naive model of the near cache. It consists of a list of entries, starting with the most recently used one, and a
 * list of all invalidation events. A stamp is the number of events at the time when it was drawn.
 */
import { isTagName } from '../../../engines/keys/tag-names.pure.js';

export interface ModelEntry {
  readonly key: string;
  readonly handle: object;
  readonly node: number;
  /** The tags, or undefined if they are unknown. */
  readonly tags: readonly string[] | undefined;
  /** The size of the entry, including its overhead. */
  readonly bytes: number;
  readonly freshUntilMs: number;
  readonly stamp: number;
  readonly needsLoad: boolean;
  refreshAtMs: number;
}

export interface ModelEvent {
  /** The name of a key or a tag. */
  readonly key?: string;
  readonly node?: number;
}

export class NearModel {
  entries: ModelEntry[] = [];
  /** An event that names neither a key nor a node applies to all entries. */
  readonly events: ModelEvent[] = [];
  nowMs = 0;
  evictions = 0;
  refusedStamps = 0;
  readonly #maxBytes: number;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Removes the expired and flushed entries that the real cache has removed, which it may do at any time. */
  forgetDead(isStored: (key: string) => boolean): void {
    this.entries = this.entries.filter((entry) => !this.isDead(entry) || isStored(entry.key));
  }

  isDead(entry: ModelEntry): boolean {
    return !this.isGood(entry.stamp, entry) || this.nowMs >= entry.freshUntilMs;
  }

  /** Returns true if no event since the stamp was drawn applies to this entry. */
  isGood(stamp: number, read: ModelEntry): boolean {
    return this.events
      .slice(stamp)
      .every(({ key, node }) =>
        key === undefined ? node !== undefined && node !== read.node : !isNamed(read, key),
      );
  }

  /** Returns true if `get` would find the key. */
  has(key: string): boolean {
    return this.entries.some((one) => one.key === key && !this.isDead(one));
  }

  get(key: string, canLoad: boolean): { handle: object | undefined; isRefreshDue: boolean } {
    const due = this.entries.find(
      (one) => one.key === key && !this.isDead(one) && this.nowMs >= one.refreshAtMs,
    );
    const isRefreshDue = due !== undefined && (canLoad || !due.needsLoad);
    if (isRefreshDue) due.refreshAtMs = Number.POSITIVE_INFINITY;
    const entry = isRefreshDue && due.needsLoad ? undefined : this.#used(key);
    if (entry === undefined) {
      return { handle: undefined, isRefreshDue: false };
    }
    return { handle: entry.handle, isRefreshDue };
  }

  enter(entry: ModelEntry, maxEntryBytes: number): boolean {
    if (!this.isGood(entry.stamp, entry)) {
      this.refusedStamps++;
      return false;
    }
    this.#without(entry.key);
    if (entry.bytes > maxEntryBytes || this.nowMs >= entry.freshUntilMs) return false;
    this.entries.unshift(entry);
    while (this.bytes() > this.#maxBytes) {
      const oldest = this.entries.pop();
      if (oldest !== undefined && !this.isDead(oldest)) this.evictions++;
    }
    return true;
  }

  note(event: ModelEvent): void {
    this.events.push(event);
    const { key } = event;
    if (key !== undefined) this.entries = this.entries.filter((entry) => !isNamed(entry, key));
    else if (event.node === undefined) this.entries = [];
  }

  bytes(): number {
    return this.entries.reduce((sum, entry) => sum + entry.bytes, 0);
  }

  #used(key: string): ModelEntry | undefined {
    const entry = this.entries.find((one) => one.key === key);
    if (entry === undefined) return undefined;
    if (this.isDead(entry)) {
      this.#without(key);
      return undefined;
    }
    this.#without(key);
    this.entries.unshift(entry);
    return entry;
  }

  #without(key: string): void {
    this.entries = this.entries.filter((entry) => entry.key !== key);
  }
}

function isNamed({ key, tags }: ModelEntry, name: string): boolean {
  return key === name || (tags?.includes(name) ?? isTagName(name));
}
