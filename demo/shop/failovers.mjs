/**
 * Measures what the simulated customers experience while a shard fails over.
 *
 *   primary killed ──> replica takes over ──> SETTLE_MS ──> the requests in flight finish
 *   └────────────────── every request that finishes here is counted ────────────────────┘
 *
 * The measurement outlasts the takeover, because a stale price would come from the new primary, and because a request
 * that is stuck has not failed yet.
 */
import { setTimeout as sleep } from 'node:timers/promises';

const SETTLE_MS = 1_000;

/** @typedef {import('./load.mjs').Watch & { shard: number }} Failover */

export class Failovers {
  /** The latest failover, which may still be in progress. @type {Failover | null} */
  latest = null;
  #load;
  #settleMs;
  /** The failovers in which no replica has taken over yet, keyed by shard. @type {Map<number, Failover>} */
  #waiting = new Map();

  /** @param {import('./load.mjs').Load} load */
  constructor(load, settleMs = SETTLE_MS) {
    this.#load = load;
    this.#settleMs = settleMs;
  }

  /** Call this when the primary of the shard is killed. @param {number} shard */
  begin(shard) {
    this.latest = Object.assign(this.#load.watch(), { shard });
    this.#waiting.set(shard, this.latest);
  }

  /**
   * Call this when the shard has a new primary. It resolves with the final counts, or with undefined if the failover
   * began before the shop was running.
   *
   * @param {number} shard
   */
  async end(shard) {
    const failover = this.#waiting.get(shard);
    if (failover === undefined) return undefined;
    this.#waiting.delete(shard);
    await sleep(this.#settleMs);
    await this.#load.unwatch(failover);
    return failover;
  }
}
