import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { vi } from 'vitest';

/**
 * Gives new nodes the same seeds in every run, until the returned function is called. A test needs this if it expects
 * particular keys to be sampled, or to be evicted by S3-FIFO. That policy remembers only 8 bits of each evicted key, so it
 * mistakes a small share of new keys for ones that have returned, and keeps them for longer.
 */
export function fixSeeds(seed: number): () => void {
  const randomInt = vi.spyOn(crypto, 'randomInt').mockImplementation(() => seed);
  syncBuiltinESMExports();
  return () => {
    randomInt.mockRestore();
    syncBuiltinESMExports();
  };
}
