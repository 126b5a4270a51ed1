/**
 * Tells the worker whether the main thread hangs, in which case the node lets its write lease expire.
 *
 * A thread that executes a slow command does not hang. A failover would take longer than most such commands, could lose
 * writes, and would only make the client send the same command to the next primary. So the node's own events get much
 * more time than anything else that blocks the thread, such as the application that has embedded the node.
 */
import type { SharedState } from './shared-state.js';

/** How long the main thread may be silent outside of an event: ten times its usual pause. */
const MAX_SILENCE_MS = 1_000;
/** How long one event may take. Redis Cluster waits as long for a node that is blocked. */
export const MAX_EVENT_MS = 15_000;

export class HangDetector {
  readonly #shared: SharedState;
  #heartbeats = 0;
  #events = 0;
  #changedAtMs: number | undefined;

  constructor(shared: SharedState) {
    this.#shared = shared;
  }

  /** Must be called regularly. */
  isHung(nowMs: number): boolean {
    const { heartbeats, events } = this.#shared;
    if (heartbeats !== this.#heartbeats || events !== this.#events || this.#changedAtMs === undefined) {
      this.#heartbeats = heartbeats;
      this.#events = events;
      this.#changedAtMs = nowMs;
    }
    const isInEvent = (events & 1) === 1;
    return nowMs - this.#changedAtMs >= (isInEvent ? MAX_EVENT_MS : MAX_SILENCE_MS);
  }
}
