/**
 * Runs the reader's checks of the catalog and the definitions, one at a time. A check takes PostgreSQL many times as long as a
 * mark, so a batch waits for one only if it cannot share the latest one (see trust.pure.ts). The number of checks therefore
 * grows neither with the writes nor with the number of processes.
 *
 * A check may change the catalog while a batch is deleting the tags of the previous one. That is safe, because the commits of
 * that batch are already visible to every load that uses the new catalog.
 */
import { generationOfProcess, TRACKING_SUFFIX } from '../trust/trust.pure.js';
import type { CatalogKeeper } from './catalog-keeper.js';
import type { Batch } from './log-buffer.pure.js';

export class SchemaChecks {
  readonly #keeper: CatalogKeeper;
  readonly #now: () => number;
  /** When the latest successful check began. Every schema change before this time has been invalidated. */
  #checkedMs = Number.NEGATIVE_INFINITY;
  /** Resolves when the checks so far have ended. */
  #ended: Promise<void> = Promise.resolve();

  constructor(keeper: CatalogKeeper, now: () => number) {
    this.#keeper = keeper;
    this.#now = now;
  }

  /** Returns the `checkAgeMs` for the marks of a batch that was taken at this time. */
  ageAt(takenMs: number): number {
    return Math.max(0, Math.ceil(takenMs - this.#checkedMs));
  }

  /** Makes a check that also compares and renews the announcement. */
  checkAll(startsTracking = false): Promise<void> {
    return this.#run(() => this.#keeper.check(), startsTracking);
  }

  /** Makes the check that a batch needs, if any. */
  async checkFor(batch: Batch, takenMs: number): Promise<void> {
    const processes = [...batch.marks.keys()];
    const startsTracking =
      this.#keeper.catalog.definitions === undefined && processes.some((id) => id.endsWith(TRACKING_SUFFIX));
    const tooOld = processes.filter((id) => this.#keeper.noteGeneration(generationOfProcess(id)));
    if (batch.mayChangeCatalog || tooOld.length > 0) return this.checkAll(startsTracking);
    const isCovered = (): boolean => !startsTracking && this.mayShare(batch, takenMs);
    // The check that is in progress may be recent enough.
    if (!isCovered()) await this.#ended;
    if (!isCovered()) await this.#run(() => this.#keeper.checkIfAltered(), startsTracking);
  }

  mayShare({ maxCheckAgeMs }: Batch, takenMs: number): boolean {
    return this.ageAt(takenMs) < maxCheckAgeMs;
  }

  #run(checkCatalog: () => Promise<void>, startsTracking: boolean): Promise<void> {
    const checking = this.#ended.then(async () => {
      const startMs = this.#now();
      await checkCatalog();
      await this.#keeper.checkDefinitions(startsTracking);
      this.#checkedMs = startMs;
    });
    this.#ended = checking.catch(() => {});
    return checking;
  }
}
