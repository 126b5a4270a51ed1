/**
 * Decides which values enter the working set, and turns it off where it costs more than it saves. It looks at the traffic
 * in windows of at least WINDOW_READS reads and one second.
 *
 *   idle ── one window ──> watching ── a third of the reads repeat a recent key ──> keeping
 *                             ^                                                        │
 *                             └───── some windows ───── resting <── the balance is used up
 *
 * A short-lived process never gets past `idle`, in which nothing is allocated. Uniform reads of many keys never get past
 * `watching`. The balance counts in hits: it grows with each hit, and pays for each value that is dropped, for each
 * invalidation that drops any, and for each read that still goes to the server.
 *
 * Without read leases or free memory, a value is kept only if its key has been read before.
 * A key whose values keep leaving before their second hit, because it
 * changes often or its values cannot be kept, has to wait for more and more reads. A table with one place per hash holds
 * this history, so a new key usually replaces an older one:
 *
 *   | 20 bits of the key's hash | failed attempts: 4 bits | reads to wait: 8 bits |
 */
import { Random } from '../../../base/index.js';
import { hashText } from '../hash-text.pure.js';

export const WINDOW_READS = 1_000;
const PLACES = 32_768;
const MIN_REPEATED_SHARE = 1 / 3;
/** Tracking a key, copying its value and collecting that copy as garbage cost about as much as this many hits save. */
const DROP_COST = 3;
/** The extra cost of an invalidation, in hits. The server has to push it, and a read may wait for a confirmation in vain. */
const INVALIDATION_COST = 5;
/** With hits for less than a quarter of the reads, the larger heap costs more than the hits save. */
const REMOTE_READ_COST = 1 / 3;
/** The balance starts with enough to fill the cache, and can grow large enough to survive a `clear` or a scan. */
const FIRST_BALANCE = 20_000;
const MAX_BALANCE = 100_000;
/** Each rest is twice as long as the previous one, unless the balance has reached its maximum in between. */
const FIRST_REST_WINDOWS = 30;
const MAX_REST_WINDOWS = 960;
/** The reads that a key waits for, by its number of failed attempts. */
const WAITS = [0, 0, 4, 16, 64];

const HISTORY_MASK = 0xfff;
const WAIT_MASK = 0xff;
const ATTEMPTS_SHIFT = 8;

export type AdmissionState = 'idle' | 'watching' | 'keeping' | 'resting';

export class Admission {
  #state: AdmissionState = 'idle';
  #table: Int32Array | undefined;
  readonly #random = new Random(1);
  #balance = 0;
  #restWindows = FIRST_REST_WINDOWS;
  #windowsLeft = 0;
  // These counts cover the current window.
  #remoteReads = 0;
  #repeatedReads = 0;
  #hits = 0;
  #entered = 0;
  #invalidations = 0;
  #entriesBefore = 0;

  get state(): AdmissionState {
    return this.#state;
  }

  /** The number of reads in the current window. */
  get reads(): number {
    return this.#remoteReads + this.#hits;
  }

  /** Counts a read that goes to the server, and returns true if its value should be kept. */
  wants(key: string, triesNewKeys = false): boolean {
    this.#remoteReads++;
    if (this.#state !== 'keeping') return false;
    const history = this.#historyOf(hashText(key));
    return history === undefined ? triesNewKeys : (history & WAIT_MASK) === 0;
  }

  /** Records that the server has returned or accepted a value for the key. */
  sawValue(key: string, isKept: boolean): void {
    if (this.#table === undefined) return;
    const hash = hashText(key);
    const history = this.#historyOf(hash);
    if (history === undefined) this.#remember(hash);
    else if ((history & WAIT_MASK) > 0) this.#setHistory(hash, history - 1);
    else if (this.#state === 'watching') this.#repeatedReads++;
    else if (isKept) {
      // The attempt counts as failed until the value has its second hit.
      const attempts = Math.min((history >> ATTEMPTS_SHIFT) + 1, WAITS.length - 1);
      this.#setHistory(hash, (attempts << ATTEMPTS_SHIFT) | WAITS[attempts]);
    }
  }

  countEntered(): void {
    this.#entered++;
  }

  /** Counts an invalidation that has dropped at least one value. */
  countInvalidation(): void {
    this.#invalidations++;
  }

  /** @param hits The number of hits on the kept value, including this one. */
  countHit(key: string, hits: number): void {
    this.#hits++;
    if (hits === 2) this.#setHistory(hashText(key), 0);
  }

  /** Call this once a second, with the number of values in the working set. If the state stops being `keeping`, drop them. */
  tick(entries: number): void {
    if (this.reads < WINDOW_READS) return;
    if (this.#state === 'keeping') this.#settleBalance(this.#entriesBefore + this.#entered - entries);
    else if (this.#state === 'watching') {
      if (this.#repeatedReads >= MIN_REPEATED_SHARE * this.#remoteReads) this.startKeeping();
    } else if (--this.#windowsLeft <= 0) {
      this.#state = 'watching';
      this.#table = new Int32Array(PLACES);
    }
    this.#entriesBefore = this.#state === 'keeping' ? entries : 0;
    this.#remoteReads = this.#repeatedReads = this.#hits = this.#entered = this.#invalidations = 0;
  }

  startKeeping(): void {
    this.#state = 'keeping';
    this.#table ??= new Int32Array(PLACES);
    this.#balance = FIRST_BALANCE;
  }

  #settleBalance(dropped: number): void {
    const cost =
      DROP_COST * dropped + INVALIDATION_COST * this.#invalidations + REMOTE_READ_COST * this.#remoteReads;
    this.#balance = Math.min(this.#balance + this.#hits - cost, MAX_BALANCE);
    if (this.#balance === MAX_BALANCE) this.#restWindows = FIRST_REST_WINDOWS;
    if (this.#balance >= 0) return;
    this.#state = 'resting';
    this.#table = undefined;
    this.#windowsLeft = this.#restWindows;
    this.#restWindows = Math.min(2 * this.#restWindows, MAX_REST_WINDOWS);
  }

  /** Two keys that share a place and are read in turns would always replace each other, so a quarter of the attempts fail. */
  #remember(hash: number): void {
    const isFree = this.#table?.[hash & (PLACES - 1)] === 0;
    if (isFree || this.#random.below(4) > 0) this.#setHistory(hash, 0);
  }

  /** Returns undefined if the key's place is empty or belongs to another key. */
  #historyOf(hash: number): number | undefined {
    const place = this.#table?.[hash & (PLACES - 1)] ?? 0;
    return (place & ~HISTORY_MASK) === markOf(hash) ? place & HISTORY_MASK : undefined;
  }

  #setHistory(hash: number, history: number): void {
    if (this.#table !== undefined) this.#table[hash & (PLACES - 1)] = markOf(hash) | history;
  }
}

/** The lowest bit of the mark is always set, so that an empty place matches no key. */
function markOf(hash: number): number {
  return (hash & ~HISTORY_MASK) | (HISTORY_MASK + 1);
}
