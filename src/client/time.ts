/**
 * The clocks and the timers of the client. No other file of the client uses those of Node.js directly.
 *
 *   hostTime    always real, even under the fake timers of a test: servers and sockets do not wait for a fake clock
 *   localTime   for caches in the memory of this process: it follows fake timers, so that tests can expire values
 *
 * Timers run after the sockets were read once more: setTimeout, then setImmediate. Otherwise, after the event loop was
 * blocked, deadlines would pass although the answers have arrived.
 */
import { AsyncResource } from 'node:async_hooks';
import { performance as realPerformance } from 'node:perf_hooks';
import timers from 'node:timers';
import { CoarseClock, FollowingClock, HolderClock, unfaked } from '../base/index.js';

export interface Timer {
  cancel(): void;
}

export interface TimeSource {
  /** Monotonic, in ms. */
  now(): number;
  /** The time for read leases: a HolderClock. Default: `now`. */
  leaseNow?(): number;
  /** Wall clock, in ms since the epoch. It shows that the process was suspended, if `now` does not. */
  wallMs?(): number;
  /** Runs a function once after `ms`. The process may end before, unless `keepsAlive`. */
  later(run: () => void, ms: number, keepsAlive: boolean): Timer;
  /** Runs a function before the next event is handled. Without this method some operations take a few ms longer. */
  endOfEvent?(run: () => void): void;
}

export function leaseClock(time: TimeSource): () => number {
  return () => time.leaseNow?.() ?? time.now();
}

/** Resolves after `ms`. The process may end before, unless `keepsAlive`. */
export function pause(time: TimeSource, ms: number, keepsAlive = true): Promise<void> {
  return new Promise((resolve) => time.later(resolve, ms, keepsAlive));
}

/** Like `process.nextTick`, but fake timers do not hold the callback back. */
export const realNextTick: (run: () => void) => void = unfaked(process, 'nextTick');
/** Like `queueMicrotask`, but fake timers do not hold the callback back. */
export const realQueueMicrotask: (run: () => void) => void = unfaked(globalThis, 'queueMicrotask');

const realSetTimeout = unfaked(timers, 'setTimeout');
const realClearTimeout = unfaked(timers, 'clearTimeout');
const realSetImmediate = unfaked(timers, 'setImmediate');
const realClearImmediate = unfaked(timers, 'clearImmediate');
const realWallMs = unfaked(globalThis, 'Date').now;
/** Some fakes put a `now` of their own on the real object, which hides that of its prototype. */
const realNow: () => number = (Object.getPrototypeOf(realPerformance).now ?? realPerformance.now).bind(
  realPerformance,
);
const usualSetTimeout = unfaked(globalThis, 'setTimeout');

/** The async context of timers. In that of the request which started them, they would keep it in memory. */
const noScope = new AsyncResource('nuthatch/client');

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

export const hostTime: TimeSource = Object.freeze({
  now: realNow,
  leaseNow: () => holderClock.now(realNow(), realWallMs()),
  wallMs: () => realWallMs(),
  later: (run: () => void, ms: number, keepsAlive: boolean): Timer =>
    noScope.runInAsyncScope(() => new HostTimer(run, ms, keepsAlive)),
  endOfEvent: (run: () => void): void => realNextTick(run),
});

const followingClock = new FollowingClock(realPerformance);

export const localTime: TimeSource = Object.freeze({
  now: () => followingClock.now(performance),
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
  // The replacement may only wrap the real function. In a simulated browser it returns a number.
  fake.unref?.();
  return { cancel };
}

/** Returns a coarse version of the lease clock, which keeps a reading until the current event ends. */
export function eventClock(time: TimeSource): CoarseClock {
  const Clock = time === localTime ? LocalCoarseClock : CoarseClock;
  return new Clock(leaseClock(time), (run, ms) => {
    if (time.endOfEvent === undefined) time.later(run, ms, false);
    else time.endOfEvent(run);
  });
}

/** A fake clock can jump within one event, so its readings are not kept. */
class LocalCoarseClock extends CoarseClock {
  override now(): number {
    return areTimersFake() ? this.exact() : super.now();
  }
}
