/**
 * Makes a `pg.Pool` record its queries, and lends its connections to the tracker.
 *
 * The tracker's statements are short, and decide whether a value stays cached. If they waited behind the misses that keep a pool
 * busy, those misses would never end. So they go to the front of the queue. Even that is too late if all connections run slow
 * queries, so a busy pool also keeps the connection that a loader releases, until the end of that iteration of the event loop.
 */

import type { Client, Connection, Pool, PoolClient, Query } from 'pg';
import { shown } from '../../adapters/index.js';
import { ClientError } from '../../client/index.js';
import { atIterationEnd, hostTime, processWide, type TimeSource } from '../../engines/index.js';
import type { Dependency } from '../catalog/dependencies.pure.js';
import { loaderContext, runApart, runOutside } from '../pools/query-contexts.js';
import type { QuerySource, SpareConnection } from '../pools/sent-query.js';
import { PoolSettings } from '../pools/session-settings.pure.js';
import { within } from '../services/timed-waits.js';
import { preventStalls } from './pool-stalls.js';
import { boundToCaller, type Callback, TrackedClient } from './tracked-client.js';

/** The tracker waits this long for a connection. If it needs one for longer, it closes it, so that the pool can replace it. */
const MAX_USE_MS = 5_000;

const trackedPools = processWide('trackedPools', () => new WeakMap<object, TrackedPool>());

export class TrackedPool implements QuerySource {
  readonly functions = new Map<string, readonly Dependency[]>();
  readonly settings = new PoolSettings();
  readonly #pool: Pool;
  readonly #time: TimeSource;
  readonly #clients = new WeakMap<PoolClient, TrackedClient>();
  readonly #kept = new Set<Promise<PoolClient>>();

  /** Changes the pool in place, unless it is already tracked. */
  static of(pool: object, time: TimeSource = hostTime): TrackedPool {
    return trackedPools.get(pool) ?? new TrackedPool(pool as Pool, time);
  }

  private constructor(pool: Pool, time: TimeSource) {
    trackedPools.set(pool, this);
    this.#pool = pool;
    this.#time = time;
    preventStalls(pool, time);
    const connect = pool.connect.bind(pool) as Callback;
    pool.connect = ((callback: unknown) => this.#connect(connect, callback)) as Pool['connect'];
    // The pool may have connections already, and the application's `connect` listeners may send queries.
    for (const event of ['connect', 'acquire']) pool.prependListener(event, (client) => this.#track(client));
    pool.on('release', (error, client) => {
      if (this.#clients.get(client)?.endCheckout() && !error && this.isExhausted)
        runOutside(() => this.keepConnection());
    });
  }

  /** The role with which the pool logs in, if its options name one. */
  get login(): string | undefined {
    const { connectionString, user } = Object(this.#pool.options);
    return /^\w+:\/\/(\w+)[^/]*@/.exec(connectionString)?.[1] ?? user;
  }

  get hasFreeConnection(): boolean {
    return this.#kept.size > 0 || this.#pool.idleCount > 0;
  }

  get isExhausted(): boolean {
    return this.#pool.waitingCount > this.#pool.idleCount;
  }

  /** This is public so that a mutant can override it. */
  bind(callback: Callback): Callback {
    return boundToCaller(callback);
  }

  async use<T>(work: (connection: SpareConnection) => Promise<T>): Promise<T> {
    const client = await this.#acquire();
    const tracked = this.#clients.get(client);
    if (tracked === undefined || tracked.mayBeInTransaction) {
      client.release();
      throw new Error('A connection was returned to the pool in the middle of a transaction.');
    }
    // Without a listener, the loss of a connection that is in use would crash the process. Our query fails too.
    const ignore = (): void => {};
    client.on('error', ignore);
    // The application's listeners must not receive the notices that our statements cause.
    const listeners = client.rawListeners('notice') as Callback[];
    client.removeAllListeners('notice');
    const working = spareConnection(client, tracked).then(work);
    const hasEnded =
      (await within(this.#time, MAX_USE_MS, Promise.allSettled([working]), false)) !== undefined;
    client.off('error', ignore);
    for (const listener of listeners) client.on('notice', listener);
    client.release(!hasEnded || tracked.mayBeInTransaction);
    if (!hasEnded) throw new Error(`PostgreSQL did not answer within ${MAX_USE_MS} ms.`);
    return working;
  }

  /** This is public so that a mutant can override it. */
  keepConnection(): void {
    const kept = this.#connectFirst();
    kept.catch(() => {});
    this.#kept.add(kept);
    atIterationEnd(() => this.#kept.delete(kept) && releaseUnused(kept));
  }

  /** A pool that is ended never answers the callers that are waiting. */
  async #acquire(): Promise<PoolClient> {
    const [connecting = this.#connectFirst()] = this.#kept;
    this.#kept.delete(connecting);
    const client = await within(this.#time, MAX_USE_MS, connecting, false);
    if (client !== undefined) return client;
    releaseUnused(connecting);
    throw new Error(`The pool had no free connection for ${MAX_USE_MS} ms.`);
  }

  #connectFirst(): Promise<PoolClient> {
    const { _pendingQueue: queue = [] } = Object(this.#pool);
    const { length } = queue;
    const connecting = this.#pool.connect();
    if (queue.length > length) queue.unshift(queue.pop());
    return connecting;
  }

  /** A socket keeps the context in which it was opened, so that must not be a loader's. */
  #connect(connect: Callback, callback: unknown): unknown {
    const context = loaderContext();
    if (context === undefined)
      return typeof callback === 'function' ? connect(this.bind(callback as Callback)) : connect();
    context.hasConnected = true;
    if (typeof callback !== 'function')
      return runApart(connect as () => Promise<unknown>).catch((error) => {
        context.lacksQueries = true;
        throw error;
      });
    const bound = this.bind((error, ...results) => {
      if (error) context.lacksQueries = true;
      return callback(error, ...results);
    });
    return runOutside(() => connect(bound));
  }

  #track(client: PoolClient): void {
    // The clients of pg-native have no `connection`. To a loader, they are like those of a pool that is not tracked.
    if (this.#clients.has(client) || !('connection' in client)) return;
    this.#clients.set(client, new TrackedClient(client as unknown as Client, this));
  }
}

/** @throws {ClientError} `ARGUMENT` if `pool` is not a pool of the package `pg`. */
export function checkPool(pool: unknown): void {
  const { connect, prependListener, totalCount } = Object(pool);
  if (
    typeof connect === 'function' &&
    typeof prependListener === 'function' &&
    typeof totalCount === 'number'
  )
    return;
  // A string is probably a URL, which may contain a password.
  const given = typeof pool === 'string' ? 'a string' : shown(pool);
  throw new ClientError(
    'ARGUMENT',
    `track expects a pool of the package pg, but received ${given}. Call it as followed.track(new pg.Pool(options)), and pass the result to your ORM. With another driver, use the dependsOn option instead.`,
  );
}

function releaseUnused(connecting: Promise<PoolClient>): void {
  connecting.then((client) => client.release()).catch(() => {});
}

async function spareConnection(client: PoolClient, tracked: TrackedClient): Promise<SpareConnection> {
  const session = await tracked.session();
  if (session === undefined) throw new Error('The connection to PostgreSQL has failed.');
  return { session, ask: tracked.ask, parse: (text) => parse(client as unknown as Client, tracked, text) };
}

/** Sends only the Parse message of a query. */
async function parse(client: Client, tracked: TrackedClient, text: string): Promise<string[]> {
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
