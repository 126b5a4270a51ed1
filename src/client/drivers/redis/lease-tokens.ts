import { randomBytes } from 'node:crypto';
import { leaseClock, type TimeSource } from '../../time.js';

const RANDOM_BYTES = 8;
const US_PER_MS = 1_000;

/** A token consists of a random prefix of this process, a counter and the time. So none is used twice. */
export class LeaseTokens {
  readonly #prefix = `${randomBytes(RANDOM_BYTES).toString('base64url')}.`;
  readonly #now: () => number;
  #count = 0;

  constructor(time: TimeSource) {
    this.#now = leaseClock(time);
  }

  next(): string {
    const madeUs = Math.ceil(this.#now() * US_PER_MS);
    return `${this.#prefix}${(++this.#count).toString(36)}.${madeUs.toString(36)}`;
  }
}

/** When a token of this process was made, on the `leaseClock`. */
export function madeAtMs(token: string): number {
  return Number.parseInt(token.slice(token.lastIndexOf('.') + 1), 36) / US_PER_MS;
}
