import { Random } from '../../base/index.js';

/** Creates a randomly seeded generator for jitter and hash seeds. It is not cryptographically secure. */
export function createRandom(): Random {
  return new Random(Math.floor(Math.random() * 2 ** 32));
}
