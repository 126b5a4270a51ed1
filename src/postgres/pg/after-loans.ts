import type { PoolClient } from 'pg';
import { realNextTick, type TimeSource, within } from '../../engines/index.js';
import { runOutside } from '../pools/query-contexts.js';
import type { Callback } from './bound-callback.js';
import { TrackedClient } from './tracked-client.js';

/** After this time, or half of the pool's `query_timeout`, the caller gets its connection nevertheless, so that its time limit applies. */
const MAX_LOAN_WAIT_MS = 1_000;

/** Wraps `pool.connect`, so that a caller gets a borrowed connection only when it is back, and another one if it has been lost meanwhile. */
export function afterLoans(connect: Callback, time: TimeSource): Callback {
  const whenBack = (client: PoolClient): Promise<PoolClient> | undefined => {
    const tracked = TrackedClient.of(client);
    if (tracked?.loan === undefined) return undefined;
    // The pool has removed its listener, and an 'error' event without one crashes the process.
    const ignore = (): void => {};
    client.on('error', ignore);
    return within(time, Math.min(MAX_LOAN_WAIT_MS, tracked.timeoutMs / 2), tracked.loan).then(() => {
      client.off('error', ignore);
      if (tracked.isOpen) return client;
      client.release(true);
      return connectAsPromise();
    });
  };
  const connectAsPromise = (): Promise<PoolClient> =>
    (connect() as Promise<PoolClient>).then((client) => whenBack(client) ?? client);
  const passOn = (given: Callback, error: unknown, client: PoolClient, release: unknown): unknown => {
    const back = error ? undefined : whenBack(client);
    return back === undefined ? given(error, client, release) : passOnLater(given, back);
  };
  return (given) => {
    if (typeof given !== 'function') return connectAsPromise();
    // The pool may call this in the context of a loader that has released the connection. That loader must not seem to wait for the loan.
    return connect((error: unknown, client: PoolClient, release: unknown) =>
      runOutside(passOn, given as Callback, error, client, release),
    );
  };
}

/** An exception of the callback must not become a rejection. */
function passOnLater(given: Callback, back: Promise<PoolClient>): Promise<void> {
  return back.then(
    (client) => realNextTick(() => given(undefined, client, client.release)),
    (failure) => realNextTick(() => given(failure, undefined, () => {})),
  );
}
