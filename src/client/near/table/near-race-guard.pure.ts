/**
 * Detects whether a key was invalidated while its value was being read. Such a value must not enter the near cache.
 *
 *   data on a connection:      reply for k (old)    invalidation of k    reply for k (new)
 *                                     |                     |                   |
 *   stamps and events            stamp = 7             event = 8          stamp = 8
 *   may the value be stored?    no, since 8 > 7                                yes
 *
 * There are three kinds of events: a key or a tag is invalidated, the invalidations from a node may have been lost, or
 * all keys are invalidated. Events are numbered consecutively, and a stamp is simply the number of the latest event. A
 * stamp stops being valid for a value when a later event affects its key, one of its tags, its node or all keys.
 *
 * The caller must take the stamp before the reply is read, or synchronously while the reply is being read. A stamp
 * that is taken any later could let a deleted value into the near cache.
 *
 * Events are recorded per hash bucket and not per key, so the memory use is fixed at 8 bytes per bucket and per node. A
 * hash collision can cause a valid value to be rejected, but never a stale value to be accepted.
 */
import { assert } from '../../../base/index.js';
import { NO_TAGS } from '../../../engines/keys/tag-names.pure.js';
import { hashText } from '../hash-text.pure.js';

/** The number of an event. It cannot overflow in practice: at a million events per second, 2^53 lasts for 285 years. */
export type Stamp = number;

/** Node numbers range from 0 to MAX_NODES - 1. A number can be reused for another node after `noteNode`. */
export const MAX_NODES = 1024;

const BUCKETS_SHARE = 1 / 64;
/**
 * The maximum number of buckets. Every cache allocates them, and a stamp usually spans at most one round trip. With 10,000
 * invalidations per second, a stamp that is 1 ms old has a 1 in 400 chance of being rejected because of a collision.
 */
const MAX_BUCKETS = 4_096;

export function bucketsWithin(maxBytes: number): number {
  let buckets = 1;
  while (buckets < MAX_BUCKETS && buckets * 2 * 8 <= maxBytes * BUCKETS_SHARE) buckets *= 2;
  return buckets;
}

export class NearStamps {
  protected readonly ofBucket: Float64Array;
  protected readonly ofNode = new Float64Array(MAX_NODES);
  protected ofAll = 0;
  #last = 0;

  constructor(buckets: number) {
    assert(
      buckets >= 1 && (buckets & (buckets - 1)) === 0,
      `The number of buckets must be a power of two, but is ${buckets}.`,
    );
    this.ofBucket = new Float64Array(buckets);
  }

  get bytes(): number {
    return this.ofBucket.byteLength + this.ofNode.byteLength;
  }

  draw(): Stamp {
    return this.#last;
  }

  /** Records the invalidation of a key or a tag. */
  noteKey(key: string): void {
    this.ofBucket[this.bucketOf(key)] = ++this.#last;
  }

  noteNode(node: number): void {
    this.ofNode[node] = ++this.#last;
  }

  noteAll(): void {
    this.ofAll = ++this.#last;
  }

  isGood(stamp: Stamp, key: string, node: number, tags: readonly string[] = NO_TAGS): boolean {
    if (stamp >= this.#last) return true;
    const isUnchanged = (name: string): boolean => this.ofBucket[this.bucketOf(name)] <= stamp;
    return this.ofAll <= stamp && this.ofNode[node] <= stamp && isUnchanged(key) && tags.every(isUnchanged);
  }

  bucketOf(key: string): number {
    return hashText(key) & (this.ofBucket.length - 1);
  }
}
