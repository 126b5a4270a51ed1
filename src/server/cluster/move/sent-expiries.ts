/**
 * Remembers when the target's copies of long values expire, so that the source of a move can change their TTLs without
 * sending them again. Forgetting a key is always safe, and costs at most one more copy of its value.
 */
import { type Block, byteString } from '../../../base/index.js';

/** Shorter values are cheaper to send again than to remember. */
const MIN_VALUE_BYTES = 256;
/** This covers the time that a change takes to reach the target, and the difference between the two clocks. */
const MARGIN_MS = 5_000;
/** All keys are forgotten when they take this much of the heap. */
const MAX_BYTES = 4 * 2 ** 20;
/** An estimate of the memory that a key takes in addition to its name. */
const KEY_BYTES = 80;

export class SentExpiries {
  readonly #expiries = new Map<string, number>();
  #bytes = 0;

  /** Each change of an expiry that is sent must be followed by this call or by `forget`. An expiry of 0 means none. */
  note(block: Block, at: number, length: number, expiry: number, valueLength: number): void {
    if (valueLength < MIN_VALUE_BYTES) {
      this.forget(block, at, length);
      return;
    }
    const key = byteString(block, at, length);
    if (!this.#expiries.has(key)) this.#bytes += KEY_BYTES + length;
    this.#expiries.set(key, expiry || Number.POSITIVE_INFINITY);
    if (this.#bytes <= MAX_BYTES) return;
    this.#expiries.clear();
    this.#bytes = 0;
  }

  /** Returns true if the target's copy may expire before a longer lifetime, until `expiry`, arrives there. */
  mayExpireFirst(block: Block, at: number, length: number, expiry: number, nowMs: number): boolean {
    const sent = this.#expiries.get(byteString(block, at, length));
    return sent === undefined || sent < Math.min(expiry || Number.POSITIVE_INFINITY, nowMs + MARGIN_MS);
  }

  forget(block: Block, at: number, length: number): void {
    if (this.#expiries.size > 0 && this.#expiries.delete(byteString(block, at, length)))
      this.#bytes -= KEY_BYTES + length;
  }
}
