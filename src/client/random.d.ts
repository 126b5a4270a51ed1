import { Random } from '../base/index.js';
/** Creates a randomly seeded generator for jitter and hash seeds. It is not cryptographically secure. */
export declare function createRandom(): Random;
