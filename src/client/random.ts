import { Random } from '../base/index.js';

/** Randomness for jitter and hashes of one's own keys, which needs no secret. */
export function createRandom(): Random {
  return new Random(Math.floor(Math.random() * 2 ** 32));
}
