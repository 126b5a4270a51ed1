/**
 * Finds out whether anything but marks has committed since a snapshot, without asking the database. The log omits most
 * transactions, such as those that change the schema, but each of them leaves a gap in the transaction IDs of the marks:
 *
 *   the snapshot ── mark 701 ── mark 702 ── (703) ── mark 704         only marks came before 702, but not before 704
 *
 * A mark gets its ID after it was sent, so whatever had committed by then has a lower one.
 */
import type { Snapshot } from '../database/snapshot.pure.js';

/** Marks after a gap are remembered in case a slower mark fills it. Beyond this number, that has become unlikely. */
const MAX_MARKS = 1_000;

export class OtherCommits {
  /** The transactions that were running at the snapshot, and have not turned out to be marks. */
  readonly #running: Set<number>;
  /** The lowest ID from after the snapshot that is not known to be that of a mark. */
  #gap: number;
  readonly #laterMarks = new Set<number>();

  constructor({ running, firstUnseen }: Snapshot) {
    this.#running = new Set(running);
    this.#gap = firstUnseen;
  }

  /** Call this for each transaction that has committed nothing but a mark. */
  addMark(xid: number): void {
    this.#running.delete(xid);
    if (this.#laterMarks.size < MAX_MARKS) this.#laterMarks.add(xid);
    for (; this.#laterMarks.delete(this.#gap); ) this.#gap = (this.#gap + 1) >>> 0;
  }

  /** Returns false only if the snapshot sees all other transactions that had committed when this mark was sent. */
  mayPrecede(xid: number): boolean {
    return this.#running.size > 0 || ((xid - this.#gap) | 0) >= 0;
  }
}
