/**
 * Creates a cache from the application's options. The options select one of these storage backends:
 *
 *   'redis://10.0.0.1:6379'                  one server, or the whole cluster if the server belongs to a cluster
 *   { nodes: ['redis://a', 'redis://b'] }    a ring of standalone servers, or several nodes of one cluster
 *   { sentinel: { hosts, group } }           the current primary, as reported by Redis Sentinel
 *   { redis: client }                        an existing client, such as an ioredis instance
 *   { memory: { maxBytes: '64mb' } }         the memory of this process
 */

import type { ByteSize } from '../base/index.js';
import {
  type CacheConnection,
  CacheMemory,
  type CacheSentinel,
  type CacheServer,
  ClientOptionsError,
  checkObject,
  clientStorage,
  connectionNames,
  createMemoryStorage,
  createRandom,
  type ExistingClient,
  hostTime,
  localTime,
  memoryStorage,
  READS_FROM,
  type ReadsFrom,
  type Storage,
  sentinelUrlOf,
  serverListStorage,
  shown,
  singleServerStorage,
  throwProblems,
} from '../engines/index.js';
import { Cache } from './cache.js';
import { CacheCore } from './cache-core.js';
import { resolveRegions } from './invalidate/region-options.js';
import { type CacheLogger, checkLogger } from './logging/cache-logger.js';
import type { CacheBehavior } from './options/cache-options.js';
import { checkNames, resolveBehavior } from './options/cache-options.js';

/**
 * The options of `createCache`. Set exactly one of `url`, `nodes`, `sentinel`, `redis` and `memory` to say where the values
 * are stored. The other options configure how the cache behaves.
 */
export interface CacheOptions extends CacheBehavior {
  /**
   * The address of a Nuthatch, Redis or Valkey server, or of any node of a cluster. The usual form is
   * `redis://user:password@host:port/database`. Use `rediss://` for TLS, `redis+unix:///run/redis.sock` for a Unix socket,
   * and `redis+sentinel://host,host/group` for Redis Sentinel. A plain `host:port` works too.
   */
  readonly url?: string | undefined;
  /**
   * A list of servers. If they are standalone servers, the keys are distributed among them by consistent hashing. In
   * that case, all clients must use the same ids and weights. If the servers belong to one cluster, the client uses
   * them to discover the other nodes.
   */
  readonly nodes?: readonly (string | CacheServer)[];
  /** The Sentinels to ask for the current primary. This is an alternative to a `redis+sentinel://` URL. */
  readonly sentinel?: CacheSentinel;
  /**
   * An existing ioredis, iovalkey, node-redis or `@valkey/valkey-glide` client. It must be connected to a Redis or
   * Valkey server or cluster. Closing the cache does not close the client. With this option, the near cache is not
   * available, and a read has to poll the server while it waits for another process to load the key.
   */
  readonly redis?: ExistingClient;
  /**
   * Stores the values in the memory of this process, for tests and for programs without a server. `maxBytes` is a
   * number of bytes or a string such as `'64mb'`, and must be at least 1 MiB. To share the values between caches,
   * create one `CacheMemory` and pass it to each of them.
   */
  readonly memory?: { readonly maxBytes: ByteSize } | CacheMemory;
  /** Settings for the connections to the servers, such as TLS certificates and timeouts. */
  readonly connection?: CacheConnection;
  /**
   * Selects where reads go in a cluster. `'primary'` reads from the primary of the shard. `'any'` picks the primary or
   * a replica at random, and `'nearest'` picks the one with the shortest round-trip time. A replica may lag behind its
   * primary. With `'primary'`, reads bypass a standalone server that turns out to be a replica. Default: `'primary'`.
   */
  readonly reads?: ReadsFrom;
  /**
   * Keeps loaded values fresh after a restart or a failover of Redis or Valkey, although that can bring back deleted values. Set it
   * in all processes that share the cache. It has no effect on other servers. Default: `false`.
   */
  readonly keepAfterFailover?: boolean | undefined;
  /**
   * A logger for outages, failed operations and other problems, such as `console` or a pino logger. The messages are
   * rate-limited. See docs/guide/observing.md. By default, nothing is logged.
   */
  readonly logger?: CacheLogger | false | undefined;
}

const ownNames = [
  'url',
  'nodes',
  'sentinel',
  'redis',
  'memory',
  'connection',
  'reads',
  'keepAfterFailover',
  'logger',
] as const;

/**
 * Creates a cache. It connects in the background, so you can use it immediately. Whenever the servers cannot be
 * reached, `getOrLoad` runs the loader instead of failing.
 *
 * @param where The URL of a server, or an object with options.
 * @throws {ClientOptionsError} If the options are invalid. A single error lists all problems.
 * @example
 * ```js
 * const cache = createCache({ url: 'redis://127.0.0.1:6379', prefix: 'shop:', ttl: '10m' });
 * const user = await cache.getOrLoad('user:7', () => db.findUser(7));
 * ```
 */
export function createCache(where: string | CacheOptions): Cache {
  const options: CacheOptions = typeof where === 'string' ? { url: where } : where;
  const problems: string[] = [];
  if (typeof options !== 'object' || options === null) {
    throw new ClientOptionsError([
      `createCache expects a URL or an options object, but received ${String(options)}.`,
    ]);
  }
  checkNames(options, ownNames, problems);
  if (options.connection !== undefined)
    checkObject('connection', options.connection, connectionNames, problems);
  const { reads = 'primary', keepAfterFailover = false, logger } = options;
  if (typeof keepAfterFailover !== 'boolean')
    problems.push(`keepAfterFailover must be a boolean, but is ${shown(keepAfterFailover)}.`);
  checkLogger(logger, problems);
  if (!READS_FROM.includes(reads))
    problems.push(`reads must be 'primary', 'any' or 'nearest', but is ${shown(reads)}.`);
  const behavior = resolveBehavior(options, problems);
  const storage = storageOf(options, problems);
  const regions = resolveRegions(options.alsoInvalidate, options.connection, storageOf, problems);
  throwProblems(problems);
  const { startEngine: start, feeds, keyPrefix } = storage as Storage;
  const startEngine: Storage['startEngine'] = (listener, engineOptions) =>
    start(listener, { ...engineOptions, keepAfterFailover });
  // Fake timers affect only a purely in-memory cache. Other caches use real time, because their servers do.
  const time = options.memory !== undefined && regions.length === 0 ? localTime : hostTime;
  const seed = createRandom().uint32();
  return new Cache(
    new CacheCore(behavior, startEngine, time, seed, feeds, regions, keyPrefix, logger || undefined),
  );
}

function storageOf(options: CacheOptions, problems: string[]): Storage | undefined {
  const { url, nodes, sentinel, memory, redis, near, connection, reads = 'primary' } = options;
  const chosen = Object.entries({ url, nodes, sentinel, redis, memory }).flatMap(([name, value]) =>
    value === undefined ? [] : [name],
  );
  if (chosen.length === 0 && 'url' in options) {
    problems.push(
      'url is undefined. If it comes from an environment variable, check that the variable is set.',
    );
    return undefined;
  }
  if (chosen.length !== 1) {
    const actual = chosen.length === 0 ? 'none of them is' : `${chosen.join(' and ')} are`;
    problems.push(`Exactly one of url, nodes, sentinel, redis and memory must be set, but ${actual} set.`);
    return undefined;
  }
  if (memory instanceof CacheMemory) return memoryStorage(memory);
  if (memory !== undefined) {
    const isObject = checkObject('memory', memory, ['maxBytes'], problems);
    return isObject ? createMemoryStorage(memory.maxBytes, problems) : undefined;
  }
  if (redis !== undefined) {
    if (near !== undefined && near !== false) {
      problems.push(
        'near cannot be used with an existing client, because the near cache needs its own connection to receive invalidations. Pass `url` instead of `redis`.',
      );
    }
    return clientStorage(redis, reads, problems);
  }
  const serverOptions = { connection, reads };
  const address = sentinel === undefined ? url : sentinelUrlOf(sentinel, problems);
  if (address !== undefined) return singleServerStorage(address, serverOptions, problems);
  if (sentinel !== undefined) return undefined;
  return serverListStorage(nodes ?? [], serverOptions, problems);
}
