/**
 * Remembers which tags have been deleted or expired while load leases exist, so that no value is stored that was loaded
 * before such a change. Time is measured in the sequence numbers of lease tokens.
 *
 * The hash of a tag selects a bucket, which lists its latest changes, the newest one first:
 *
 *   hashes      [ 9f3a | 17c2 | e05a | ... ]
 *   sequences   [  812 |  812 |  640 | ... ]
 *
 * A tag has not changed since a lease if the search reaches an older change before it finds the tag. If the whole bucket
 * is newer than the lease, a change may have been pushed out, so the tag counts as changed. The same happens if two tags
 * have the same hash. Either error costs a query, and never lets a stale value in.
 *
 * The table doubles before it would forget a change that the oldest lease needs. At its memory limit, only the oldest
 * leases are affected, and only for the tags of the fullest buckets. An unused lease therefore never harms a newer one.
 */

const BUCKET_LENGTH = 16;
const BUCKET_BYTES = BUCKET_LENGTH * (Int32Array.BYTES_PER_ELEMENT + Float64Array.BYTES_PER_ELEMENT);
/** This is enough for half a million changes. A larger table would stall the node for too long when it doubles. */
const MAX_BYTES = 12 * 2 ** 20;

export class TagChanges {
  readonly #findOldestLease: () => number;
  #hashes = new Int32Array(BUCKET_LENGTH);
  /** An unused place has 0, which is older than any lease. */
  #sequences = new Float64Array(BUCKET_LENGTH);
  /** For the leases up to this sequence number, every tag counts as changed. */
  #forgotten: number;
  /** No lease is older than this. It is looked up again only when it would make the table grow. */
  #oldestLease = 1;
  /** Once a needed change may have been forgotten, the table must not grow, because full buckets are the only trace of it. */
  #isAtLimit = false;

  /** @param findOldestLease Returns the sequence number of the oldest lease. */
  constructor(findOldestLease: () => number, forgotten = 0) {
    this.#forgotten = forgotten;
    this.#findOldestLease = findOldestLease;
  }

  get bytes(): number {
    return (this.#hashes.length / BUCKET_LENGTH) * BUCKET_BYTES;
  }

  /**
   * Returns the table to use after the memory limit has changed. If this one is too large, or cannot grow into the new
   * room, that is an empty table, which refuses all current leases. `sequence` is that of the newest lease.
   */
  withLimit(maxBytes: number, sequence: number): TagChanges {
    const isFitting = this.bytes <= maxBytes && !(this.#isAtLimit && this.#canDouble(maxBytes));
    return isFitting ? this : new TagChanges(this.#findOldestLease, sequence);
  }

  /** Records a change. `sequence` is that of the newest lease. */
  add(hash: number, sequence: number, maxBytes: number): void {
    this.#insert(hash | 0, sequence);
    while (!this.#isAtLimit && this.#isFull(hash)) {
      if (this.#canDouble(maxBytes)) this.#double();
      else this.#isAtLimit = true;
    }
  }

  /** Returns true if the tag may have changed since the lease with this sequence number was granted. */
  hasChangedSince(hash: number, sequence: number): boolean {
    if (sequence <= this.#forgotten) return true;
    const first = this.#bucketOf(hash);
    for (let at = first; at < first + BUCKET_LENGTH; at++) {
      if (this.#sequences[at] < sequence) return false;
      if (this.#hashes[at] === (hash | 0)) break;
    }
    return true;
  }

  #bucketOf(hash: number): number {
    return (hash & (this.#hashes.length / BUCKET_LENGTH - 1)) * BUCKET_LENGTH;
  }

  /** The change replaces an earlier change of the same tag, or else the oldest one in its bucket. */
  #insert(hash: number, sequence: number): void {
    const hashes = this.#hashes;
    const sequences = this.#sequences;
    const first = this.#bucketOf(hash);
    let at = first;
    while (at < first + BUCKET_LENGTH - 1 && hashes[at] !== hash && sequences[at] !== 0) at++;
    for (; at > first; at--) {
      hashes[at] = hashes[at - 1];
      sequences[at] = sequences[at - 1];
    }
    hashes[first] = hash;
    sequences[first] = sequence;
  }

  /** Returns true if the oldest lease needs all changes in the bucket of this hash. */
  #isFull(hash: number): boolean {
    const oldestChange = this.#sequences[this.#bucketOf(hash) + BUCKET_LENGTH - 1];
    if (oldestChange >= this.#oldestLease) this.#oldestLease = this.#findOldestLease();
    return oldestChange >= this.#oldestLease;
  }

  #canDouble(maxBytes: number): boolean {
    return 2 * this.bytes <= Math.min(maxBytes, MAX_BYTES);
  }

  #double(): void {
    const hashes = this.#hashes;
    const sequences = this.#sequences;
    this.#hashes = new Int32Array(2 * hashes.length);
    this.#sequences = new Float64Array(2 * hashes.length);
    // An outdated load can be older than the oldest lease (lease-table.ts).
    this.#forgotten = Math.max(this.#forgotten, this.#oldestLease - 1);
    // Going backwards inserts the oldest change of each bucket first.
    for (let at = hashes.length - 1; at >= 0; at--)
      if (sequences[at] >= this.#oldestLease) this.#insert(hashes[at], sequences[at]);
  }
}
