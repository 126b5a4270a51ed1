/**
 * `pg` runs a callback in the context of the socket, or in that of whoever has just released a connection. A query that the
 * callback sends would then be credited to the wrong loader, or to none.
 */
import { AsyncResource } from 'node:async_hooks';
import { currentLoader } from '../../client/adapter-api.js';
import { runOutside } from '../pools/query-contexts.js';

export type Callback = (...results: unknown[]) => unknown;

/** The loaders of the plain cache need their context too, so that their queries are noticed after an abort. */
export function boundToCaller(callback: Callback): Callback {
  const caller = currentLoader() && new AsyncResource('NuthatchQuery');
  return function (this: unknown, ...results) {
    if (caller !== undefined) return caller.runInAsyncScope(callback, this, ...results);
    return runOutside(Reflect.apply, callback, this, results);
  };
}
