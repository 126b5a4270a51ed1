/** Values that an adapter keeps in the process itself, in place of the near cache. They share their limit with the default near cache. */
import { NearCache } from './table/near-cache.pure.js';
import { bucketsWithin, NearStamps, type Stamp } from './table/near-race-guard.pure.js';
import { processBudget } from './table/process-budget.js';

export interface MemoryEntry {
  readonly tags: readonly string[];
  readonly bytes: number;
  readonly untilMs: number;
}

export class AdapterMemory<Entry extends MemoryEntry> {
  readonly #stamps = new NearStamps(bucketsWithin(processBudget.maxBytes));
  #entries: NearCache<Entry> | undefined;

  get(key: string, nowMs: number): Entry | undefined {
    return this.#entries?.get(key, nowMs);
  }

  /** Call this before the value is looked up. */
  stamp(): Stamp {
    return this.#stamps.draw();
  }

  /** Keeps an entry, unless one of its tags has been dropped since the stamp was drawn. */
  keep(key: string, handle: Entry, stamp: Stamp, nowMs: number): void {
    this.#entries?.drop(key);
    if (!processBudget.admits()) return;
    this.#entries ??= new NearCache(processBudget.maxBytes, this.#stamps);
    const { tags, bytes: valueBytes, untilMs: freshUntilMs } = handle;
    this.#entries.enter(key, { handle, valueBytes, node: 0, tags, freshUntilMs }, stamp, nowMs);
    processBudget.grew(this.#entries, nowMs);
  }

  /** Drops the entries that have one of these tags. Without tags, it drops all, and gives up its share of the limit. */
  drop(tags: readonly string[] | undefined): void {
    const entries = this.#entries;
    if (tags === undefined) {
      this.#stamps.noteAll();
      if (entries !== undefined) processBudget.leave(entries);
      this.#entries = undefined;
    } else if (entries === undefined) for (const tag of tags) this.#stamps.noteKey(tag);
    else for (const tag of tags) entries.invalidate(tag);
  }
}
