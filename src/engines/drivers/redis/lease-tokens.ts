import { randomBytes } from 'node:crypto';
import { leaseClock, type TimeSource } from '../../time/time-source.js';

const RANDOM_BYTES = 8;
const US_PER_MS = 1_000;

/** Creates unique tokens for load leases. Each token consists of a random prefix, a counter and a timestamp. */
export class LeaseTokens {
  readonly #prefix = `${randomBytes(RANDOM_BYTES).toString('base64url')}.`;
  readonly #now: () => number;
  #count = 0;

  constructor(time: TimeSource) {
    this.#now = leaseClock(time);
  }

  next(): string {
    const createdUs = Math.ceil(this.#now() * US_PER_MS);
    return `${this.#prefix}${(++this.#count).toString(36)}.${createdUs.toString(36)}`;
  }
}

/** Returns the time on the `leaseClock` at which this process created a token. */
export function createdAtMs(token: string): number {
  return Number.parseInt(token.slice(token.lastIndexOf('.') + 1), 36) / US_PER_MS;
}
