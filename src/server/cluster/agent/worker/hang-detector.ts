/**
 * Tells the worker whether the main thread hangs, in which case the node lets its write lease expire.
 *
 * A thread that executes a slow command does not hang. A failover would take longer than most such commands, could lose
 * writes, and would only make the client send the same command to the next primary. So the node's own events get much
 * more time than anything else that blocks the thread, such as the application that has embedded the node.
 */
import { topologyDefaults } from '../../../../topology/index.js';
import { MAX_EVENT_MS } from '../../../dispatch/time-limit.js';
import type { SharedState } from '../shared-state.js';

/** Outside of an event, the main thread may be silent for this share of the write lease, which is 1 s by default. */
const SILENCE_PER_LEASE = 2 / 3;
/** It gets at least this long, so that a garbage collection is not taken for a hang. */
const MIN_SILENCE_MS = 500;

export class HangDetector {
  readonly #shared: SharedState;
  #heartbeats = 0;
  #events = 0;
  #changedAtMs: number | undefined;

  constructor(shared: SharedState) {
    this.#shared = shared;
  }

  /** Must be called regularly. */
  isHung(nowMs: number, leaseMs: number = topologyDefaults.lease.leaseMs): boolean {
    const { heartbeats, events } = this.#shared;
    if (heartbeats !== this.#heartbeats || events !== this.#events || this.#changedAtMs === undefined) {
      this.#heartbeats = heartbeats;
      this.#events = events;
      this.#changedAtMs = nowMs;
    }
    const isInEvent = (events & 1) === 1;
    const maxSilenceMs = Math.max(MIN_SILENCE_MS, leaseMs * SILENCE_PER_LEASE);
    return nowMs - this.#changedAtMs >= (isInEvent ? MAX_EVENT_MS : maxSilenceMs);
  }
}
