/**
 * Tells which tables may have caused a reload. The cache does not say why a value is gone, but the reader announces which tables
 * have changed. That takes a moment, so the reloads are judged in batches, about a second later.
 */
import type { Table } from '../catalog/catalog.pure.js';
import type { FollowerServices } from './follower-services.js';
import type { LoaderCatalog } from './loader-catalog.js';

/** A change reaches this process with the next announcement, and its next look at it. Each takes up to half a second. */
const SETTLE_MS = 1_200;
/** The reader notes a change just before it deletes the tags, so a value can be used a little later than that. */
const SLACK_MS = 50;
const MAX_PENDING = 10_000;

/** The parts of a follower that the folders below it need. Both are replaced when it starts another run. */
export interface FollowerView {
  readonly around: FollowerServices;
  readonly catalog: LoaderCatalog;
}

type Judge = (hasChanged: (table: Table) => boolean) => void;

export class TableChanges {
  readonly #follower: FollowerView;
  readonly #pending: { readonly sinceMs: number; readonly judge: Judge }[] = [];

  constructor(follower: FollowerView) {
    this.#follower = follower;
  }

  /** Calls `judge` once it is known which tables have changed since this time. */
  judgeLater(sinceMs: number, judge: Judge): void {
    if (this.#pending.length >= MAX_PENDING || this.#pending.push({ sinceMs, judge }) > 1) return;
    const { time } = this.#follower.around;
    const closeBatch = (): void => {
      const batch = this.#pending.splice(0);
      const judgeAll = (): void => {
        const { changedMs } = this.#follower.catalog;
        for (const one of batch)
          one.judge(({ oid }) => (changedMs.get(oid) ?? Number.NEGATIVE_INFINITY) >= one.sinceMs - SLACK_MS);
      };
      time.later(judgeAll, SETTLE_MS, false);
    };
    time.later(closeBatch, SLACK_MS, false);
  }
}
