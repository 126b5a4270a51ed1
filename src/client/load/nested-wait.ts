/**
 * Whether a loader awaits what it reads through the cache. A read that is not awaited cannot be part of a cycle of
 * loaders. Its failure is reported as an event.
 */
import { watchPromise } from '../watched-promise.js';
import type { LoadRequest } from './load-request.js';

export class NestedWait {
  isAwaited = false;
  readonly whenAwaited: (() => void)[] = [];

  watch<T>(promise: Promise<T>): Promise<T> {
    return watchPromise(promise, () => {
      if (this.isAwaited) return;
      this.isAwaited = true;
      for (const run of this.whenAwaited) run();
    });
  }
}

/** Within a loader, its permit is paused while it waits for `read`. */
export function waitFor<T>({ within, wait }: LoadRequest, read: () => Promise<T>): Promise<T> {
  return within === undefined || wait === undefined ? read() : wait.watch(within.waitFor(read));
}
