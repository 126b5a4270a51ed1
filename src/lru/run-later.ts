/**
 * A timer that does not keep the process alive, and has no async context. With that of the caller who started it, an
 * AsyncLocalStorage would keep the data of his request, and `onEvict` would run in it.
 *
 * It is a real timer even under the fake timers of a test, which discard their pending timers when they are removed.
 */
import { AsyncResource } from 'node:async_hooks';
import timers from 'node:timers';
import { unfaked } from '../base/index.js';

const realSetTimeout = unfaked(timers, 'setTimeout');
const nobody = new AsyncResource('nuthatch/lru');

export function runLater(run: () => void, ms: number): void {
  nobody.runInAsyncScope(() => {
    realSetTimeout(run, ms).unref();
  });
}
