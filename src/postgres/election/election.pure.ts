/**
 * Decides which process reads the log. The names of two temporary replication slots are the locks, so PostgreSQL itself
 * ensures that there is at most one reader and one spare.
 *
 *   waiting ──create: neither slot exists; reset all values──> spare ──promote: the reader's slot is gone──> reader
 *      │                                                        ▲ │
 *      └──────copy: only the reader's slot exists───────────────┘ └─copy again as the log grows
 *
 *   spare, reader ──resign: the slot is lost, or the process is stuck──> waiting
 *
 * The spare's copy is never ahead of what the reader has invalidated, so a takeover loses nothing and resets nothing.
 */

export type Role = 'reader' | 'spare' | 'waiting';
export type Step = 'create' | 'copy' | 'promote' | 'resign' | 'stay';

/** A slot makes PostgreSQL keep its log. After this long without progress, a cold cache is the lesser evil. */
const MAX_STUCK_MS = 60_000;
/** How long a new slot may wait for running transactions to end. It holds back the log in the meantime. */
export const MAX_START_MS = 300_000;
/** A process becomes the spare only if its marks are confirmed. Otherwise, a stuck position could be passed on forever. */
const MAX_CANDIDATE_LAG_MS = 5_000;
/** The spare copies the slot at most this often. Its copy holds back the log, and a takeover processes the changes since then again. */
export const COPY_INTERVAL_MS = 1_000;

export interface Situation {
  readonly role: Role;
  readonly hasReader: boolean;
  readonly hasSpare: boolean;
  /** True if the slot of `role` belongs to the session of this process. */
  readonly ownsSlot: boolean;
  readonly reachesCache: boolean;
  /** True if this process is the reader, and its last attempt to invalidate has failed. */
  readonly isFailing: boolean;
  /** The time since the latest confirmed mark of this process was sent, or since it stopped dozing. */
  readonly lagMs: number;
  readonly copyAgeMs: number;
}

export class ElectionRules {
  nextStep(now: Situation): Step {
    if (now.role === 'waiting') {
      if (now.hasSpare || !now.reachesCache) return 'stay';
      if (!now.hasReader) return 'create';
      return now.lagMs < MAX_CANDIDATE_LAG_MS ? 'copy' : 'stay';
    }
    if (!now.ownsSlot) return 'resign';
    // Without a spare, a failing reader keeps trying, so that an outage of the cache does not also empty it.
    if (now.role === 'reader') return now.isFailing && now.hasSpare ? 'resign' : 'stay';
    if (!now.hasReader) return 'promote';
    return now.copyAgeMs < COPY_INTERVAL_MS ? 'stay' : 'copy';
  }

  isStuck(sinceProgressMs: number): boolean {
    return sinceProgressMs > MAX_STUCK_MS;
  }
}
