/**
 * What the target of a move has to know about tags. Each shard has its own state for a tag, so a copied value *adopts* the
 * state that its tags have at the target. See docs/internals/decisions/0062-moved-values-adopt-tags.md.
 *
 * Both classes are tables of a fixed size. A collision costs a load, and never lets a stale value in.
 */
import { murmur3Text } from '../../topology/index.js';

/** The tables take 512 KiB and 1 MiB once they are used. */
const TIME_BUCKETS = 2 ** 16;
const STATE_BITS = 2 ** 23;

export type TagChangeKind = 'delete' | 'expire';

export interface TagChange {
  readonly tag: string;
  readonly kind: TagChangeKind;
  /** True if the client is known to repeat the change on the new owner of any slot that moves during its call. */
  readonly isChecked: boolean;
}

export interface TagState {
  /** A random 32-bit number, which is drawn anew when a deleted tag is used again. */
  readonly generation: number;
  /** How often the tag has been expired in this generation. */
  readonly expiries: number;
}

/**
 * The tags that clients have recently changed on this primary without checking the topology. Values with these tags must not
 * move here, because they could slip between the two commands:
 *
 *   target   deletes the tag ──── stores the value ──── serves the slot
 *   source                   sends the value ──── gives the slot away ──── deletes the tag
 */
export class UncheckedTags {
  /** The monotonic time at which this node became a primary. It does not know what its predecessor was sent. */
  readonly sinceMs: number;
  readonly #fanOutMs: number;
  #changedMs: Float64Array | undefined;
  #lastChangeMs = Number.NEGATIVE_INFINITY;

  constructor(sinceMs: number, fanOutMs: number) {
    this.sinceMs = sinceMs;
    this.#fanOutMs = fanOutMs;
  }

  add(tag: string, nowMs: number): void {
    this.#changedMs ??= new Float64Array(TIME_BUCKETS).fill(Number.NEGATIVE_INFINITY);
    this.#changedMs[bucketOf(tag)] = this.#lastChangeMs = nowMs;
  }

  /** Returns a test for the tags whose values must not arrive now, or undefined if there are none. */
  refusedAt(nowMs: number): ((tag: string) => boolean) | undefined {
    const changedMs = this.#changedMs;
    const fromMs = nowMs - this.#fanOutMs;
    if (changedMs === undefined || this.#lastChangeMs < fromMs) return undefined;
    return (tag) => changedMs[bucketOf(tag)] >= fromMs;
  }
}

/**
 * The states that copied values have adopted during one attempt. A change that the source passes on would also hit the target's
 * own values, which may have been loaded after the client made the same change here. It is skipped if no copy needs it.
 */
export class AdoptedTags {
  #bits: Uint8Array | undefined;

  add(state: TagState): void {
    this.#set(bitOf('delete', state));
    this.#set(bitOf('expire', state));
  }

  /** Returns whether this change of a tag that is now in this state may affect a copied value. */
  needs(kind: TagChangeKind, state: TagState): boolean {
    const bit = bitOf(kind, state);
    return this.#bits !== undefined && (this.#bits[bit >>> 3] & (1 << (bit & 7))) !== 0;
  }

  #set(bit: number): void {
    this.#bits ??= new Uint8Array(STATE_BITS / 8);
    this.#bits[bit >>> 3] |= 1 << (bit & 7);
  }
}

function bucketOf(tag: string): number {
  return murmur3Text(tag, 0, tag.length) & (TIME_BUCKETS - 1);
}

/** A delete affects all copies of a generation. An expiry affects only those that have arrived since the previous expiry. */
function bitOf(kind: TagChangeKind, { generation, expiries }: TagState): number {
  return (kind === 'delete' ? generation : generation + 1 + expiries) & (STATE_BITS - 1);
}
