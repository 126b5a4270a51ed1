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
});
