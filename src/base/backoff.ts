/**
 * Waits between attempts: exponential, bounded and random, so that clients that lost the same server do not all return
 * at the same moment.
 *
 *   ceiling = min(firstMs * 2^attempts, maxMs)
 *   full:   0 .......................... ceiling    spreads best; may try again at once
 *   equal:           ceiling/2 ......... ceiling    never sooner than half
 *
 * Source: M. Brooker, Exponential Backoff And Jitter (AWS Architecture Blog, 2015).
 */
import { assert } from './assert.js';
import type { RandomSource } from './random.js';

export interface BackoffShape {
  /** Ceiling of the first wait. Above 0. */
  readonly firstMs: number;
  /** Ceiling of all waits. At least `firstMs`. */
  readonly maxMs: number;
  readonly jitter: 'full' | 'equal';
}

/** Avoids an overflow; `maxMs` applies long before. */
const MAX_DOUBLINGS = 1_000;

/** `failures`: in a row, from 1 on. */
export function backoffMs(failures: number, shape: BackoffShape, random: RandomSource): number {
  const ceilingMs = ceilingOf(failures, shape);
  const leastMs = shape.jitter === 'equal' ? ceilingMs / 2 : 0;
  return leastMs + (ceilingMs - leastMs) * (random.uint32() / UINT32_MAX);
}

export class Backoff {
  readonly #shape: BackoffShape;
  readonly #random: RandomSource;
  #failures = 0;

  constructor(shape: BackoffShape, random: RandomSource) {
    assert(shape.firstMs > 0, `Backoff: firstMs is ${shape.firstMs}; it must be above 0`);
    assert(
      shape.maxMs >= shape.firstMs && shape.maxMs < Number.POSITIVE_INFINITY,
      `Backoff: maxMs is ${shape.maxMs}; it must be finite and at least firstMs`,
    );
    this.#shape = shape;
    this.#random = random;
  }

  nextMs(): number {
    return backoffMs(++this.#failures, this.#shape, this.#random);
  }

  reset(): void {
    this.#failures = 0;
  }
}

/** Pauses that double without jitter. They suit polling, and retries that many processes do not begin at the same moment. */
export class DoublingPauses {
  /** The number of pauses since the last `reset`. */
  count = 0;
  readonly #bounds: Omit<BackoffShape, 'jitter'>;

  constructor(firstMs: number, maxMs: number) {
    this.#bounds = { firstMs, maxMs };
  }

  nextMs(): number {
    return ceilingOf(++this.count, this.#bounds);
  }

  reset(): void {
    this.count = 0;
  }
}

function ceilingOf(failures: number, { firstMs, maxMs }: Omit<BackoffShape, 'jitter'>): number {
  const doublings = Math.min(Math.max(0, failures - 1), MAX_DOUBLINGS);
  return Math.min(firstMs * 2 ** doublings, maxMs);
}

const UINT32_MAX = 2 ** 32 - 1;
