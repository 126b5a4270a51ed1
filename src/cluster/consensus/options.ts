/** Timing of the register, for a LAN. */
export const registerTiming = Object.freeze({
  /** A node that hears no leader for a random time between these two tries to become leader. */
  electionMinMs: 1000,
  /** A leader that hears no quorum for this time steps down. */
  electionMaxMs: 2000,
  /** Interval of the leader's heartbeats. Four fit into `electionMinMs`, so that some may be lost. */
  checkMs: 250,
  /** Interval at which nodes that hear no leader ask for the committed value. */
  pollMs: 1000,
  /** A proposal that cannot be published for this time is refused. */
  waitMs: 5000,
  /** A proposal without an answer for this time has the outcome 'unknown'. Longer than `waitMs` and a lease. */
  answerMs: 10_000,
  /**
   * After the leader has exited, each voter waits this much longer than the one before it to start an election. A
   * candidate must have saved its own vote and asked the others by then, even on a slow disk.
   */
  successionMs: 300,
});

/** The times after which a leader and its voters notice that they have lost each other. */
export type ContactTiming = Readonly<Record<'electionMinMs' | 'electionMaxMs' | 'checkMs', number>>;

/** `registerTiming` replaces a lost leader in about the time in which a write lease of this length expires. */
const TIMED_LEASE_MS = 1500;
/** With shorter times, too few of the leader's heartbeats would fit, since they are sent only at ticks of 50 ms. */
const MIN_SCALE = 1 / 3;

/**
 * Returns the timing for a write lease. A lost leader should be replaced by the time the lease has expired, because it
 * may have been a primary too. The election itself keeps the times of `registerTiming`, since it waits for disks.
 */
export function contactTiming(leaseMs: number): ContactTiming {
  const scale = Math.min(1, Math.max(MIN_SCALE, leaseMs / TIMED_LEASE_MS));
  const { electionMinMs, electionMaxMs, checkMs } = registerTiming;
  return {
    electionMinMs: Math.round(electionMinMs * scale),
    electionMaxMs: Math.round(electionMaxMs * scale),
    checkMs: Math.round(checkMs * scale),
  };
}
