/** A 'delete' removes the value. An 'expire' is a soft expiry, after which the value may still be served as stale. */
export type InvalidationKind = 'delete' | 'expire';
