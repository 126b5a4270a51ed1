/**
 * Tells the supervisor every second that the thread which executes commands is making progress.
 *
 * A timer alone is not enough. If many clients send slow scripts at once, the node serves all of them before its timers
 * run, and the supervisor would kill a node that is merely busy. The node reads its clock for each of those requests, so
 * it gets a clock that sends a heartbeat when one is overdue.
 */
import { type Clock, systemClock } from '../../server/index.js';
import { HEARTBEAT_MS } from './hang-watch.js';

/** Starts the heartbeats, and returns the clock for the node. `send` calls `sent` when the heartbeat has left. */
export function startHeartbeats(send: (sent: () => void) => void, clock: Clock = systemClock): Clock {
  let overdueMs = 0;
  let isInFlight = false;
  const beat = (): void => {
    overdueMs = clock.monotonicMs() + 2 * HEARTBEAT_MS;
    // Heartbeats must not pile up while the supervisor is stopped.
    if (isInFlight) return;
    isInFlight = true;
    send(() => {
      isInFlight = false;
    });
  };
  beat();
  setInterval(beat, HEARTBEAT_MS).unref();
  return {
    ...clock,
    monotonicMs() {
      const nowMs = clock.monotonicMs();
      if (nowMs >= overdueMs) beat();
      return nowMs;
    },
  };
}
