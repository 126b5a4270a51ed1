/** The policies that may evict any key. The miss curve simulates these. */
export const allKeysPolicies = ['lru', 's3fifo'] as const;
/** `volatile-lru` is LRU among the keys that have a TTL. It never evicts the others, which are called *persistent*. */
export const evictionPolicies = [...allKeysPolicies, 'volatile-lru'] as const;

export type AllKeysPolicy = (typeof allKeysPolicies)[number];
/** See eviction-order.ts and s3-fifo.ts. */
export type EvictionPolicy = (typeof evictionPolicies)[number];

/** Returns the policy whose miss curve stands for this one. */
export function simulatedAs(policy: EvictionPolicy): AllKeysPolicy {
  return policy === 'volatile-lru' ? 'lru' : policy;
}
