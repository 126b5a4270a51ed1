import { Backoff, Random } from '../../base/index.js';

/**
 * Returns the pauses between the attempts of something that many processes may fail at together.
 *
 * @param nowMs The seed of the jitter. It differs between real processes, and keeps a simulation repeatable.
 */
export function retryPauses(firstMs: number, maxMs: number, nowMs: number): Backoff {
  return new Backoff({ firstMs, maxMs, jitter: 'equal' }, new Random((nowMs * 1_000) >>> 0));
}
