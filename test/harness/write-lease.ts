/**
 * The longest write lease that a cluster accepts. Tests use it unless a failover is their subject, because a node that
 * waits for the CPU on a busy machine would lose a shorter one.
 */
export const LONG_WRITE_LEASE_MS = 5_000;
