/**
 * Keeps a statement out of the cache while its hits do not pay for its misses. The unit is the extra work of one miss, which is
 * that of several simple queries.
 *
 *   on ──misses have used up the balance──> off ──passed calls and time have earned a trial──> on
 *
 * Each statement has two accounts, for keys that this process sees for the first time, and for the others. Parameters that never
 * repeat thus turn off only the first, and a large set of keys can still warm up through the second.
 */
import { PASSED } from '../pools/seen-keys.pure.js';

const FIRST_BALANCE = 200;
const MAX_BALANCE = 1_000;
const TRIAL_BALANCE = 10;
/** While an account is off, its trials are limited to this share of the calls, and to this many misses in each millisecond. */
const EARNED_PER_PASS = 0.003;
const EARNED_PER_MS = 0.0005;
/** A hit saves about as much as a miss costs if the query takes this long. */
const BREAK_EVEN_MS = 1;
const [MIN_GAIN, MAX_GAIN] = [0.5, 10];
/** Loading a key that has been repeated outside the cache is likely to pay later. */
const WARM_UP_COST = 0.25;
/** A result that is too large, or a very slow probe, costs this much. */
export const MAX_COST = 25;

export class Account {
  #balance = FIRST_BALANCE;
  /** It is undefined while the account is on. */
  #offMs: number | undefined;

  /** Returns true if a call may use the cache. */
  admits(nowMs: number): boolean {
    if (this.#offMs === undefined) return true;
    this.#balance += EARNED_PER_PASS;
    const balance = this.#balance + (nowMs - this.#offMs) * EARNED_PER_MS;
    if (balance < TRIAL_BALANCE) return false;
    [this.#balance, this.#offMs] = [Math.min(balance, FIRST_BALANCE), undefined];
    return true;
  }

  onHit(queryMs: number): void {
    this.#balance = Math.min(MAX_BALANCE, this.#balance + gainOfHit(queryMs));
  }

  /** The calls that were in flight when the account turned off leave a debt. */
  onMiss(cost: number, nowMs: number): void {
    this.#balance = Math.max(-MAX_COST, this.#balance - cost);
    if (this.#balance <= 0) this.#offMs ??= nowMs;
  }
}

export function gainOfHit(queryMs: number): number {
  return Math.min(MAX_GAIN, Math.max(MIN_GAIN, queryMs / BREAK_EVEN_MS));
}

/** @param usedMs The result of `SeenKeys.usedMs` before the miss. */
export function costOfMiss(usedMs: number | undefined, probeMs: number, queryMs: number): number {
  const cost = Math.min(MAX_COST, 1 + probeMs / Math.max(BREAK_EVEN_MS, queryMs));
  return usedMs === PASSED ? WARM_UP_COST * cost : cost;
}

/** Estimates how long a query takes. The estimate rises slowly, because a busy process makes every query look slow. */
export function nextQueryMs(estimateMs: number, measuredMs: number): number {
  return Math.min(measuredMs, estimateMs + (measuredMs - estimateMs) / 8);
}
