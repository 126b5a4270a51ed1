/** What a tracked pool and a group of single clients have in common: their options, and lending a connection to the tracker. */
import type { Connection, Query } from 'pg';
import type { TimeSource } from '../../engines/index.js';
import { within } from '../../engines/index.js';
import type { Dependency } from '../catalog/dependencies.pure.js';
import type { QuerySource, SpareConnection } from '../pools/sent-query.js';
import { PoolSettings } from '../pools/session-settings.pure.js';
import type { CachedQueries } from '../queries/cached-queries.js';
import type { Callback, TrackedClient } from './tracked-client.js';

/** The tracker waits this long for a connection. If it needs one for longer, it closes it, so that the pool can replace it. */
export const MAX_USE_MS = 5_000;

export abstract class TrackedSource implements QuerySource {
  readonly functions = new Map<string, readonly Dependency[]>();
  readonly settings = new PoolSettings();
  /** It is set while the option `cache` is on. */
  cache: CachedQueries | undefined;
  /** False if the application can use a connection while the tracker has borrowed it. */
  abstract readonly isPooled: boolean;
  /** The role with which the connections log in, if their options name one. */
  abstract readonly login: string | undefined;
  abstract readonly isExhausted: boolean;
  abstract readonly hasFreeConnection: boolean;

  abstract use<T>(work: (connection: SpareConnection) => Promise<T>): Promise<T>;
}

/** Runs `work` as one call of a connection. `release` receives true if the connection must be closed. */
export async function lend<T>(
  tracked: TrackedClient,
  time: TimeSource,
  work: (connection: SpareConnection) => Promise<T>,
  release: (isBroken: boolean) => void,
): Promise<T> {
  const { client, calls } = tracked;
  // Without a listener, the loss of a connection that is in use would crash the process. Our query fails too.
  const ignore = (): void => {};
  client.on('error', ignore);
  await new Promise<void>((resolve) => calls.take(resolve));
  const end = (isBroken: boolean): void =>
    calls.end(() => {
      client.off('error', ignore);
      release(isBroken);
    });
  if (tracked.mayBeInTransaction) {
    end(false);
    throw new Error('A connection was returned to the pool in the middle of a transaction.');
  }
  // The application's listeners must not receive the notices that our statements cause.
  const listeners = client.rawListeners('notice') as Callback[];
  client.removeAllListeners('notice');
  const working = spareConnection(tracked).then(work);
  const hasEnded = (await within(time, MAX_USE_MS, Promise.allSettled([working]), false)) !== undefined;
  for (const listener of listeners) client.on('notice', listener);
  end(!hasEnded || tracked.mayBeInTransaction);
  if (!hasEnded) throw new Error(`PostgreSQL did not answer within ${MAX_USE_MS} ms.`);
  return working;
}

async function spareConnection(tracked: TrackedClient): Promise<SpareConnection> {
  const session = await tracked.session();
  return { session, ask: tracked.ask, parse: (text) => parse(tracked, text) };
}

/** Sends only the Parse message of a query. */
async function parse(tracked: TrackedClient, text: string): Promise<string[]> {
  const { client } = tracked;
  const details: string[] = [];
  const onNotice = ({ detail }: { detail?: string | undefined }): void => void details.push(detail ?? '');
  // A tracer may first send a statement of its own, which has a tree too. A Parse message completes no command.
  const onCommand = (): void => void details.splice(0);
  client.on('notice', onNotice).connection.on('commandComplete', onCommand);
  try {
    await new Promise<void>((resolve, reject) => {
      // A client in pipeline mode accepts only instances of its own class of queries.
      const OwnQuery: typeof Query = Reflect.get(client.constructor, 'Query');
      // OpenTelemetry replaces a query that has no name by a plain copy, which would crash the process.
      const query = new OwnQuery({ text, name: '' }, (error) => (error ? reject(error) : resolve()));
      query.submit = (connection: Connection): void => {
        connection.parse({ name: '', text, types: [] }, false);
        connection.sync();
      };
      tracked.send(query);
    });
    return details;
  } finally {
    client.off('notice', onNotice).connection.off('commandComplete', onCommand);
  }
}
