/**
 * Estimates which tables cause the reloads of cached queries. The cache does not say why a value is gone, but the reader announces
 * which tables have changed. A reload counts for the tables that have changed since this process last used the value. If the query
 * needs some of those as a whole, it counts only for them, because any change of theirs has invalidated it.
 */
import type { Table } from '../catalog/catalog.pure.js';
import type { TagsByTable } from '../catalog/dependencies.pure.js';
import type { Follower } from '../follower/follower.js';

/** A change reaches this process with the next announcement, and its next look at it. Each takes up to half a second. */
const SETTLE_MS = 1_200;
/** The reader notes a change just before it deletes the tags, so a value can be used a little later than that. */
const SLACK_MS = 50;
const MAX_PENDING = 10_000;
/** Each table adds a series to a metric. */
const MAX_TABLES = 500;
const OTHER_TABLES = '(other)';

interface Reload {
  readonly dependencies: TagsByTable;
  readonly usedMs: number;
}

export class ReloadCauses {
  readonly #follower: Follower;
  readonly #counts = new Map<string, number>();
  readonly #pending: Reload[] = [];

  constructor(follower: Follower) {
    this.#follower = follower;
  }

  /** @param usedMs When this process last used the value that was gone. */
  add(dependencies: TagsByTable, usedMs: number): void {
    if (this.#pending.length >= MAX_PENDING || this.#pending.push({ dependencies, usedMs }) > 1) return;
    const { time } = this.#follower.around;
    const closeBatch = (): void => {
      const batch = this.#pending.splice(0);
      time.later(() => this.#count(batch), SETTLE_MS, false);
    };
    time.later(closeBatch, SLACK_MS, false);
  }

  counts(): Record<string, number> {
    return Object.fromEntries([...this.#counts].sort(([, a], [, b]) => b - a));
  }

  #count(batch: readonly Reload[]): void {
    const { changedMs } = this.#follower.catalog;
    for (const { dependencies, usedMs } of batch) {
      const hasChanged = ({ oid }: Table): boolean =>
        (changedMs.get(oid) ?? Number.NEGATIVE_INFINITY) >= usedMs - SLACK_MS;
      const changed = [...dependencies.keys()].filter(hasChanged);
      const whole = changed.filter((table) => dependencies.get(table) === undefined);
      for (const { name } of whole.length > 0 ? whole : changed) {
        const key = this.#counts.has(name) || this.#counts.size < MAX_TABLES ? name : OTHER_TABLES;
        this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
      }
    }
  }
}
