/** The names that CONFIG and INFO use for the eviction policies, which are those of Redis. */
import type { EvictionPolicy } from '../../store/index.js';

/** S3-FIFO is not LFU, but it serves the same purpose, and tools know only the names of Redis. */
export const redisPolicyNames: Readonly<Record<EvictionPolicy, string>> = {
  lru: 'allkeys-lru',
  s3fifo: 'allkeys-lfu',
  'volatile-lru': 'volatile-lru',
};
