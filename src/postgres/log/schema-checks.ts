/**
 * Decides when the reader checks the catalog and the definitions, whose changes leave no trace in the log. A check takes PostgreSQL
 * many times as long as a mark, so it runs twice a second, and otherwise only for a batch that cannot share the latest one
 * (see trust.pure.ts). Heartbeats and marks for rows therefore cause no more checks in fifty processes than in one.
 */
import { TRACKING_SUFFIX } from '../trust/trust.pure.js';
import type { CatalogKeeper } from './catalog-keeper.js';
import type { Batch } from './log-buffer.pure.js';

const INTERVAL_MS = 500;

export class SchemaChecks {
  readonly #keeper: CatalogKeeper;
  readonly #now: () => number;
  /** When the latest successful check began. Every schema change before this time has been invalidated. */
  #checkedMs = Number.NEGATIVE_INFINITY;
  /** When `checkAll` is due. */
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(keeper: CatalogKeeper, now: () => number) {
    this.#keeper = keeper;
    this.#now = now;
  }

  get dueInMs(): number {
    return this.#dueMs - this.#now();
  }

  /** Returns the `checkAgeMs` for the marks of a batch that was taken at this time. */
  ageAt(takenMs: number): number {
    return Math.max(0, Math.ceil(takenMs - this.#checkedMs));
  }

  /** Makes the check that a batch needs, if any. */
  async checkFor(batch: Batch, takenMs: number): Promise<void> {
    const startsTracking =
      this.#keeper.catalog.definitions === undefined &&
      [...batch.marks.keys()].some((process) => process.endsWith(TRACKING_SUFFIX));
    if (batch.mayChangeCatalog) return this.checkAll(startsTracking);
    if (!startsTracking && this.mayShare(batch, takenMs)) return;
    const startMs = this.#now();
    await this.#keeper.checkIfAltered();
    await this.#keeper.checkDefinitions(startsTracking);
    this.#checkedMs = startMs;
  }

  mayShare({ maxCheckAgeMs }: Batch, takenMs: number): boolean {
    return this.ageAt(takenMs) < maxCheckAgeMs;
  }

  /** Makes a check that also compares and renews the announcement. */
  async checkAll(startsTracking = false): Promise<void> {
    const startMs = this.#now();
    await this.#keeper.check();
    await this.#keeper.checkDefinitions(startsTracking);
    [this.#checkedMs, this.#dueMs] = [startMs, startMs + INTERVAL_MS];
  }
}
