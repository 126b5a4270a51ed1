/** Tracks the pools and clients that connect to a followed database. Whatever fails, the application goes on without the cache, and one line says why. */
import { AsyncResource } from 'node:async_hooks';
import type { Socket } from 'node:net';
import { debuglog } from 'node:util';
import type { Client, Pool } from 'pg';
import { ClientOptionsError, createCache } from '../../client/index.js';
import { hostTime, printable, within } from '../../engines/index.js';
import { followPostgres } from '../follow-postgres.js';
import { ignoreError } from '../pg/caching-client.js';
import { targetOfOption } from '../pg/connection-target.js';
import { lendPg } from '../pg/pg-connection.js';
import { internalsOf, MARKING_METHODS } from '../pg/pg-internals.js';
import { sourceOf } from '../pg/source-of.js';
import { TrackedClient } from '../pg/tracked-client.js';
import { TrackedPool } from '../pg/tracked-pool.js';
import type { TrackedSource } from '../pg/tracked-source.js';
import type { FollowedCache } from '../reads/followed-cache.js';
import { EarlyQueries } from './early-queries.js';
import { type Decision, FollowedAddresses } from './followed-addresses.js';
import { type Login, loginAt, loginOf } from './logins.js';
import type { PgListener } from './pg-watch.js';
import {
  optionsIn,
  type RegisterOptions,
  readerUrlIn,
  type Variables,
  withVariableNames,
} from './variables.js';

/** The first connection to an address waits this long at most for its decision, so that even its first write is announced. */
const MAX_WAIT_MS = 3_000;
const HIT_CHECK_MS = 500;
/** An application may have a database for each tenant, and each would get a line. */
const MAX_LINES = 20;
const DEFAULT_PORT = 5432;

/** These messages say that a problem has ended. Without them, the last line of a healthy process would be a warning. */
const RECOVERY = / again\.|have been acknowledged\./;

const debug = debuglog('nuthatch');
const logger = {
  error: logFromCache,
  warn: logFromCache,
  info: (line: string): void => (RECOVERY.test(line) ? logFromCache(line) : debug('%s', line)),
};

interface Started {
  readonly options: RegisterOptions;
  readonly addresses: FollowedAddresses;
}

export class Registration implements PgListener {
  readonly #variables: Variables;
  /** The library must not inherit the async context of the request that happens to connect first. */
  readonly #scope = new AsyncResource('NuthatchRegister');
  readonly #said = new Set<string>();
  readonly #followers = new Map<Login, FollowedCache>();
  #started: Started | undefined;
  #clientType: typeof Client | undefined;
  #hasInvalidOptions = false;
  #awaitsHit = false;

  constructor(variables: Variables) {
    this.#variables = variables;
  }

  onCopy(type: typeof Client): void {
    if (this.#clientType !== undefined || !(MARKING_METHODS.javaScriptClient in type.prototype)) return;
    this.#clientType = type;
    lendPg(type);
  }

  onConnect(client: Client, pool: Pool | undefined): Promise<unknown> | undefined {
    if (client.connection === undefined)
      return void this.#sayOnce('The queries of pg-native are not cached. Use the JavaScript client of pg.');
    return this.#guarded(() => {
      if (internalsOf(client).connectionParameters.replication) return undefined;
      const login = loginOf(client);
      const decision = this.#start().addresses.decide(login);
      const apply = (decided: Decision): void => this.#apply(decided, client, pool, login);
      if (!(decision instanceof Promise)) return void apply(decision);
      const applied = decision.then((decided) => this.#guarded(() => apply(decided)));
      // The wait counts toward the time limit of a pool.
      const limitMs = pool?.options.connectionTimeoutMillis || Number.POSITIVE_INFINITY;
      return within(hostTime, Math.min(MAX_WAIT_MS, limitMs / 2), applied, false);
    });
  }

  onOtherSocket({ remotePort }: Socket): void {
    const target = targetOfOption(readerUrlIn(this.#variables) ?? 'postgres://localhost');
    const addresses = typeof target === 'string' ? [] : target.addresses;
    if (addresses.some((address) => Number(/:(\d+)$/.exec(address)?.[1] ?? DEFAULT_PORT) === remotePort))
      this.#sayOnce(
        'This process connects to PostgreSQL, but not through the package pg, so its queries are not cached. Other drivers, such as postgres.js, are not supported.',
      );
  }

  #guarded<T>(work: () => T): T | undefined {
    if (this.#hasInvalidOptions) return undefined;
    try {
      return this.#scope.runInAsyncScope(work);
    } catch (error) {
      this.#hasInvalidOptions = error instanceof ClientOptionsError;
      return void this.#sayOnce(`Queries are not cached. ${(error as Error).message}`);
    }
  }

  #start(): Started {
    if (this.#started !== undefined) return this.#started;
    const options = optionsIn(this.#variables);
    const { url } = options.follow;
    const given = url === undefined ? undefined : loginAt(url, this.#clientType as typeof Client);
    this.#started = { options, addresses: new FollowedAddresses(options.follow, given) };
    return this.#started;
  }

  /** This is public so that the torture test can replace it. */
  followerOf(reader: Login, prefix: string): FollowedCache {
    const known = this.#followers.get(reader);
    if (known !== undefined) return known;
    const { options } = this.#start();
    const cache = createCache({ ...options.cache, prefix, logger });
    try {
      const followed = followPostgres(cache, {
        ...options.follow,
        url: reader.url,
        connection: reader.connection,
      });
      this.#followers.set(reader, followed);
      return followed;
    } catch (error) {
      void cache.close();
      throw error;
    }
  }

  #apply(decision: Decision, client: Client, pool: Pool | undefined, { address }: Login): void {
    const isGone = pool === undefined && client.connection.stream.destroyed;
    if (typeof decision === 'string') this.#sayOnce(`The queries to ${address} are not cached. ${decision}`);
    else if (!isGone) {
      const track = (): void => this.#track(pool ?? client, decision);
      const early = EarlyQueries.of(client);
      if (early === undefined) track();
      else early.release(track);
      keepCrashing(client);
    }
  }

  /** The application's own call of `track` takes precedence if it has the option `cache`. */
  #track(target: Pool | Client, reader: Login): void {
    const { options } = this.#start();
    const prefix = options.cache.prefix ?? `${reader.database}:`;
    // If the options are invalid, this throws before the target has been changed.
    const followed =
      TrackedPool.find(target)?.cachePrefix === undefined ? this.followerOf(reader, prefix) : undefined;
    const source = sourceOf(target, this, true);
    if (source.cachePrefix === undefined) followed?.track(target, options.track);
    if (source.cache !== undefined && source.cachePrefix !== prefix)
      this.#sayOnce(
        `The application caches queries under the prefix '${source.cachePrefix}' itself. Set that prefix in NUTHATCH_OPTIONS, so that all connections announce their writes to each other.`,
      );
    this.#awaitHit(source, reader);
  }

  #awaitHit({ cache }: TrackedSource, { database }: Login): void {
    if (cache === undefined || this.#awaitsHit) return;
    this.#awaitsHit = true;
    const check = (): void => {
      if (cache.counts().served === 0) hostTime.later(check, HIT_CHECK_MS, false);
      else
        log(
          `The cache is serving queries of the database ${database}. Run npx nuthatch postgres status to see what it saves.`,
        );
    };
    check();
  }

  #sayOnce(message: string): void {
    if (this.#said.has(message) || this.#said.size >= MAX_LINES) return;
    this.#said.add(message);
    log(message);
  }
}

/**
 * A caching client ignores 'error' events. An application without a listener may rely on crashing when it loses a lock or a LISTEN.
 * A call that is in progress receives the error instead.
 */
function keepCrashing(client: Client): void {
  client.prependListener('error', function rethrow(error) {
    const isUnhandled = client.listeners('error').every((one) => one === rethrow || one === ignoreError);
    if (isUnhandled && TrackedClient.of(client)?.calls.isFree !== false) throw error;
  });
}

/** The cache also logs its process warnings, which Node.js prints by itself unless it was told not to. */
function logFromCache(line: string): void {
  const printsWarnings = !('noProcessWarnings' in process) && process.env['NODE_NO_WARNINGS'] !== '1';
  if (!printsWarnings || !/ \(NUTHATCH_\w+\)/.test(line))
    log(withVariableNames(line.replace(/^\[nuthatch\] /, '')));
}

/** Standard output may be the result of a script. Unlike a write to the stream, the console ignores a closed pipe. */
function log(message: string): void {
  // biome-ignore lint/suspicious/noConsole: The application cannot pass a logger.
  console.error('%s', printable(`nuthatch: ${message}`));
}
