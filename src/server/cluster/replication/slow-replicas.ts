/**
 * Logs the replicas that stall too briefly to leave the in-sync set, but long enough to delay deletes. A sample of their lag
 * seldom shows that. The primary instead times one write after another, until each replica has confirmed it.
 */
import type { Log } from '../../config/options.js';
import { LogLimit } from '../../log-limit.js';
import type { Follower } from '../cluster-member.js';

/** A healthy replica confirms a write within two ticks, even if no client waits for it. */
const SLOW_MS = 250;
const LOG_PERIOD_MS = 60_000;

interface TimedWrite {
  readonly offset: number;
  readonly sinceMs: number;
}

export class SlowReplicas {
  readonly #log: Pick<Log, 'warn'>;
  readonly #limit = new LogLimit({ periodMs: LOG_PERIOD_MS });
  #timed = new Map<string, TimedWrite>();

  constructor(log: Pick<Log, 'warn'>) {
    this.#log = log;
  }

  /**
   * @param offset That of the primary's last write.
   * @param stalledMs When the primary itself has last stalled. Such a wait is not held against a replica.
   */
  tick(followers: readonly Follower[], offset: number, nowMs: number, stalledMs: number): void {
    const before = this.#timed;
    this.#timed = new Map();
    for (const { node, offset: confirmed, isInSync } of followers) {
      if (!isInSync) continue;
      const write = before.get(node);
      const isTimed = write !== undefined && write.sinceMs >= stalledMs;
      if (isTimed && confirmed < write.offset) {
        this.#timed.set(node, write);
        continue;
      }
      if (isTimed) this.#report(node, nowMs - write.sinceMs, nowMs);
      if (confirmed < offset) this.#timed.set(node, { offset, sinceMs: nowMs });
    }
  }

  #report(node: string, ms: number, nowMs: number): void {
    if (ms >= SLOW_MS && this.#limit.passes(node, nowMs))
      this.#log.warn(
        `Deletes are delayed by the replica ${node}, which has taken ${Math.round(ms)} ms to confirm a write. Check its CPU and its network.`,
      );
  }
}
