/**
 * Counts stale reads. A read is stale if it began after the invalidation of a newer version had been acknowledged.
 *
 *   version 1 is written     its invalidation is acknowledged
 *   ---------|-------------------------|----------------------------->
 *            a read that begins here   |   a read that begins here
 *            may return version 0      |   is stale if it returns version 0
 *
 * The application takes the time of an acknowledgement after it, and the time of a read before it, so a correct read is
 * never counted. Responses arrive in any order, so reads are judged only once all of them have arrived.
 */
export class StaleReads {
  /** For each changed product, the time at which each version was first known to be outdated. */
  readonly #outdatedAtNs = new Map<number, number[]>();
  #suspects: { readonly id: number; readonly version: number; readonly beganNs: number }[] = [];

  /** Records that a product changes, and returns its new version. */
  change(id: number): number {
    const times = this.#outdatedAtNs.get(id) ?? [];
    this.#outdatedAtNs.set(id, times);
    return times.push(Number.POSITIVE_INFINITY);
  }

  /** Records the acknowledgement of the invalidation that followed the change to `version`. */
  acknowledge(id: number, version: number, atNs: number): void {
    const times = this.#outdatedAtNs.get(id) as number[];
    for (let older = version - 1; older >= 0 && times[older] > atNs; older--) times[older] = atNs;
  }

  read(id: number, version: number, beganNs: number): void {
    if (version < (this.#outdatedAtNs.get(id)?.length ?? 0)) this.#suspects.push({ id, version, beganNs });
  }

  /** Returns the number of stale reads since the last call. No request may be in flight. */
  take(): number {
    const stale = this.#suspects.filter(
      ({ id, version, beganNs }) => (this.#outdatedAtNs.get(id) as number[])[version] <= beganNs,
    );
    this.#suspects = [];
    return stale.length;
  }
}
