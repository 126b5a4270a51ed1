/**
 * The clocks and timers of the client. No other file in the client uses the clocks or timers of Node.js directly.
 *
 * - `hostTime` is always real time, even under a test's fake timers, because servers and sockets ignore a fake clock.
 * - `localTime` is for in-memory caches. It uses fake timers if they are installed, so that tests can make values
 *   expire.
 *
 * Each timer calls setTimeout and then setImmediate, so that Node.js polls the sockets once more before the callback
 * runs. Otherwise, after the event loop was blocked, calls would time out although their replies had already arrived.
 */
import { AsyncResource } from 'node:async_hooks';
import { performance as realPerformance } from 'node:perf_hooks';
import timers from 'node:timers';
import { CoarseClock, FollowingClock, HolderClock, unfaked } from '../../base/index.js';

/** A timer that {@link TimeSource.later} has started. */
export interface Timer {
  /** Stops the timer. It does nothing if the timer has already fired. */
  cancel(): void;
}

/** A clock with timers. Tests can pass their own implementation to control time. */
export interface TimeSource {
  /** Returns the time of a monotonic clock, in milliseconds. */
  now(): number;
  /**
   * Returns the time of the clock that is used for read leases, in milliseconds. Unlike `now`, this clock must also
   * count the time during which the machine was suspended. If the method is missing, `now` is used.
   */
  leaseNow?(): number;
  /**
   * Returns the wall-clock time in milliseconds since the Unix epoch. The client uses it to detect a system suspend,
   * during which `now` may not advance.
   */
  wallMs?(): number;
  /**
   * Calls a function once, after a delay.
   *
   * @param run The function to call.
   * @param ms The delay in milliseconds.
   * @param keepsAlive Whether the timer keeps the process from exiting.
   */
  later(run: () => void, ms: number, keepsAlive: boolean): Timer;
  /**
   * Calls a function before the event loop handles its next event, like `process.nextTick`. If the method is missing,
   * some operations take a few milliseconds longer.
   */
  endOfEvent?(run: () => void): void;
}

export function wallMsOf(time: TimeSource): number {
  return time.wallMs?.() ?? time.now();
}

export function leaseClock(time: TimeSource): () => number {
  return () => time.leaseNow?.() ?? time.now();
}

/** Resolves after `ms` milliseconds. If `keepsAlive` is false, the wait does not keep the process from exiting. */
export function pause(time: TimeSource, ms: number, keepsAlive = true): Promise<void> {
  return new Promise((resolve) => time.later(resolve, ms, keepsAlive));
}

/** Like `process.nextTick`, but unaffected by fake timers. */
export const realNextTick: (run: () => void) => void = unfaked(process, 'nextTick');
/** Like `queueMicrotask`, but unaffected by fake timers. */
export const realQueueMicrotask: (run: () => void) => void = unfaked(globalThis, 'queueMicrotask');
/** Like `setImmediate`, but unaffected by fake timers. */
const realSetImmediate = unfaked(timers, 'setImmediate');
/**
 * Runs a function at the end of the event loop iteration. If the mock timers of `node:test` were enabled before this module
 * was loaded, the real `setImmediate` is out of reach. The function then runs at the end of the tick.
 */
export const atIterationEnd: (run: () => void) => void =
  realSetImmediate.name === 'setImmediate' ? realSetImmediate : realNextTick;

const realSetTimeout = unfaked(timers, 'setTimeout');
const realClearTimeout = unfaked(timers, 'clearTimeout');
const realClearImmediate = unfaked(timers, 'clearImmediate');
const realWallMs = unfaked(globalThis, 'Date').now;
/**
 * Prefer the prototype's `now` method, because some fake-timer libraries override `now` on the `performance` object
 * itself.
 */
const realNow: () => number = (Object.getPrototypeOf(realPerformance).now ?? realPerformance.now).bind(
  realPerformance,
);
const usualSetTimeout = unfaked(globalThis, 'setTimeout');

/**
 * Timers and lasting promises are created in this separate async context. In the context of a request, they would keep that request in
 * memory.
 */
export const noScope = new AsyncResource('nuthatch/client');

class HostTimer implements Timer {
  #timeout: NodeJS.Timeout | undefined;
  #immediate: NodeJS.Immediate | undefined;

  constructor(run: () => void, ms: number, keepsAlive: boolean) {
    this.#timeout = realSetTimeout(() => {
      this.#timeout = undefined;
      this.#immediate = realSetImmediate(run);
    }, ms);
    if (!keepsAlive) this.#timeout.unref();
  }

  cancel(): void {
    realClearTimeout(this.#timeout);
    realClearImmediate(this.#immediate);
  }
}

const holderClock = new HolderClock();

/** The real clock and timers of Node.js. They keep running in real time when a test installs fake timers. */
export const hostTime: TimeSource = Object.freeze({
  now: realNow,
  leaseNow: () => holderClock.now(realNow(), realWallMs()),
  wallMs: () => realWallMs(),
  later: (run: () => void, ms: number, keepsAlive: boolean): Timer =>
    noScope.runInAsyncScope(() => new HostTimer(run, ms, keepsAlive)),
  endOfEvent: (run: () => void): void => realNextTick(run),
});

const followingClock = new FollowingClock(realPerformance);

/** The clock and timers of in-memory caches. If a test has installed fake timers, those are used. */
export const localTime: TimeSource = Object.freeze({
  now: () => followingClock.now(performance),
  // A value can inherit a deadline from a cache that uses `hostTime`.
  wallMs: () => Date.now(),
  later: (run: () => void, ms: number, keepsAlive: boolean): Timer =>
    areTimersFake() ? fakeOrRealTimer(run, ms, keepsAlive) : hostTime.later(run, ms, keepsAlive),
  endOfEvent: (run: () => void): void => realNextTick(run),
});

function areTimersFake(): boolean {
  return setTimeout !== usualSetTimeout;
}

/**
 * Runs a function when either the fake or the real clock has advanced by `ms`. The real timer is needed because a test
 * may never advance its clock, and because pending fake timers are discarded when the test ends.
 */
function fakeOrRealTimer(run: () => void, ms: number, keepsAlive: boolean): Timer {
  const clearFake = clearTimeout;
  const cancel = (): void => {
    clearFake(fake);
    real.cancel();
  };
  const fire = (): void => {
    cancel();
    noScope.runInAsyncScope(run);
  };
  const real = hostTime.later(fire, ms, keepsAlive);
  const fake = setTimeout(fire, ms);
  // `setTimeout` may be a wrapper that starts a real timer, which must not keep the process alive. In a simulated
  // browser, `setTimeout` returns a number, which has no `unref`.
  fake.unref?.();
  return { cancel };
}

/**
 * Returns a cheaper version of `leaseClock`. It reads the time once, and reuses that reading until the current event
 * has been handled.
 */
export function eventClock(time: TimeSource): CoarseClock {
  const Clock = time === localTime ? LocalCoarseClock : CoarseClock;
  return new Clock(leaseClock(time), (run, ms) => {
    if (time.endOfEvent === undefined) time.later(run, ms, false);
    else time.endOfEvent(run);
  });
}

/** A fake clock can jump in the middle of an event, so its readings are never reused. */
class LocalCoarseClock extends CoarseClock {
  override now(): number {
    return areTimersFake() ? this.exact() : super.now();
  }
}

/** Returns the time that is left until `endMs`, as the deadline for the next call. It is at least 1 ms. */
export function leftMs(endMs: number, time: TimeSource): number {
  return Math.max(1, Math.ceil(endMs - time.now()));
}
