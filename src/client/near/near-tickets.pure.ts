/**
 * Decides whether a value was invalidated while it was read, so that it must not enter the near cache.
 *
 *   stream of a connection:    reply of k: old    push: k    reply of k: new
 *                                    |              |             |
 *   tickets and events           drawn: 7        event 8       drawn: 8
 *   decoded: may it enter?            no, 8 > 7                  yes
 *
 * Events (a key invalidated, a node whose pushes may have been lost, everything invalid) are numbered. A ticket is the
 * number of the last event; it is void for a key after a later event of the key's bucket, its node, or everything.
 *
 * A ticket must be drawn when the reply is read, before anything asynchronous, or earlier. One that is drawn later
 * admits deleted values.
 *
 * Keys share buckets by a hash, which can void a ticket without need, never the other way. Memory is a word per bucket
 * and per node.
 */
import { assert } from '../../base/index.js';

/** 2^53 events last 285 years at 1 M/s. */
export type Ticket = number;

/** Nodes are numbered from 0 to this, exclusive. A number may be used again after `noteNode`. */
export const MAX_NODES = 1024;

const BUCKETS_SHARE = 1 / 64;
/** 10,000 invalidations a second then void one in 65 of the tickets that are held for 0.1 s. */
const MAX_BUCKETS = 65_536;

export function bucketsWithin(maxBytes: number): number {
  let buckets = 1;
  while (buckets < MAX_BUCKETS && buckets * 2 * 8 <= maxBytes * BUCKETS_SHARE) buckets *= 2;
  return buckets;
}

export class NearTickets {
  readonly #ofBucket: Float64Array;
  readonly #ofNode = new Float64Array(MAX_NODES);
  #ofAll = 0;
  #last = 0;

  constructor(buckets: number) {
    assert(buckets >= 1 && (buckets & (buckets - 1)) === 0, `${buckets} buckets are a power of two`);
    this.#ofBucket = new Float64Array(buckets);
  }

  get bytes(): number {
    return this.#ofBucket.byteLength + this.#ofNode.byteLength;
  }

  draw(): Ticket {
    return this.#last;
  }

  noteKey(key: string): void {
    this.#ofBucket[this.bucketOf(key)] = ++this.#last;
  }

  noteNode(node: number): void {
    this.#ofNode[node] = ++this.#last;
  }

  noteAll(): void {
    this.#ofAll = ++this.#last;
  }

  isGood(ticket: Ticket, key: string, node: number): boolean {
    return (
      this.#ofAll <= ticket && this.#ofNode[node] <= ticket && this.#ofBucket[this.bucketOf(key)] <= ticket
    );
  }

  /** FNV-1a; the upper half is folded in because the low bits are weaker. */
  bucketOf(key: string): number {
    let hash = 0x811c9dc5;
    for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
    return (hash ^ (hash >>> 15)) & (this.#ofBucket.length - 1);
  }

  verify(): void {
    const last = this.#last;
    for (const noted of [this.#ofBucket, this.#ofNode]) {
      assert(
        noted.every((event) => event <= last),
        `no event is later than the last, ${last}`,
      );
    }
    assert(this.#ofAll <= last, `no event is later than the last, ${last}`);
  }
}
