/**
 * Finds reads that returned an older value than a delete allows:
 *
 *   row becomes 7   delete ──> acknowledged
 *                                   │  a read that begins from here on must return 7 or more
 *
 * Deletes come one after the other, and reads are reported a moment later. So they are judged when all acknowledgements
 * before them are known.
 */
import { eachRow } from '../../test/harness/rows.js';

/** The start of a read, the version that it returned, and 1 if the library knew that this may be outdated, else 0. */
const FIELDS = 3;

export class OldReads {
  reads = 0;
  old = 0;
  /** Old reads of which the library knew that they may be outdated. */
  known = 0;
  /** The longest time from an acknowledgement to a read that returned an older value. */
  oldForMs = 0;
  /** In the order of their times and versions. */
  readonly #deletes: { readonly atNs: number; readonly version: number }[] = [];
  #reported: Float64Array[] = [];

  report(looks: Float64Array): void {
    this.#reported.push(looks);
  }

  /** The delete that followed a change to `version` was acknowledged. */
  deleted(version: number, atNs: number): void {
    this.#deletes.push({ atNs, version });
  }

  /** Call it when all acknowledgements until `untilNs` are known. */
  judge(untilNs: number): void {
    const later: number[] = [];
    for (const look of this.#reported.flatMap((looks) => [...eachRow(looks, FIELDS)])) {
      const [startNs, version, known] = look as unknown as [number, number, number];
      if (startNs <= untilNs) this.#judge(startNs, version, known);
      else later.push(startNs, version, known);
    }
    this.#reported = [Float64Array.from(later)];
  }

  #judge(startNs: number, version: number, known: number): void {
    this.reads++;
    // Almost all reads return the newest version, so the search begins at the end.
    const next = this.#deletes.findLastIndex((one) => one.version <= version) + 1;
    const passed = this.#deletes[next];
    if (passed === undefined || passed.atNs >= startNs) return;
    this.old++;
    this.known += known;
    this.oldForMs = Math.max(this.oldForMs, (startNs - passed.atNs) / 1e6);
  }
}
