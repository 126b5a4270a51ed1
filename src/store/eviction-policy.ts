export const evictionPolicies = ['lru', 's3fifo'] as const;

/** See eviction-order.ts and s3-fifo.ts. */
export type EvictionPolicy = (typeof evictionPolicies)[number];
