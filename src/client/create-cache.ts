/**
 * Makes a cache from what the application configures:
 *
 *   'redis://10.0.0.1:6379'                  a server; for a node of a cluster, the whole cluster
 *   { nodes: ['redis://a', 'redis://b'] }    a ring of independent servers, or nodes of one cluster
 *   { redis: client }                        a client of ioredis or another library
 *   { memory: { maxBytes: '64mb' } }         memory of this process
 */

import type { ByteSize } from '../base/index.js';
import { Cache } from './cache.js';
import { CacheCore } from './cache-core.js';
import { shown } from './call-options.js';
import { type CacheConnection, connectionNames } from './connection/cache-connection.js';
import { type CacheSentinel, sentinelUrlOf } from './connection/cache-sentinel.js';
import { CacheMemory } from './drivers/memory/cache-memory.js';
import type { ExistingClient } from './drivers/redis/existing-clients/existing-client.js';
import { ClientOptionsError } from './errors.js';
import { resolveRegions } from './invalidate/region-options.js';
import type { CacheBehavior } from './options.js';
import { checkNames, checkObject, resolveBehavior, throwProblems } from './options.js';
import { createRandom } from './random.js';
import { READS_FROM, type ReadsFrom } from './routing/cluster/cluster-routes.pure.js';
import { clientStorage } from './storage/client-storage.js';
import { memoryStorage, newMemoryStorage } from './storage/memory-storage.js';
import { type CacheServer, overNodes, overServer } from './storage/server-storage.js';
import type { Storage } from './storage/storage.js';
import { hostTime, localTime } from './time.js';

/** The storage, which is one of `url`, `nodes`, `sentinel`, `redis` and `memory`, and the behavior of a cache. */
export interface CacheOptions extends CacheBehavior {
  /** redis://user:password@host:port/database, rediss:// for TLS, `host:port`, or redis+unix:///run/redis.sock. */
  readonly url?: string;
  /**
   * Several independent servers, which share the keys. All clients must use the same ids and weights. Or nodes of one
   * cluster.
   */
  readonly nodes?: readonly (string | CacheServer)[];
  /** Servers that Sentinels watch, if you do not write them as a URL, redis+sentinel://host,host/group. */
  readonly sentinel?: CacheSentinel;
  /**
   * A client of ioredis, iovalkey, node-redis or @valkey/valkey-glide, for a server or a cluster of Redis or Valkey. It
   * is not closed with the cache. Without near cache; waiting for loads of other processes uses polling.
   */
  readonly redis?: ExistingClient;
  /** Memory of this process, for tests and programs without a server. Several caches can share a CacheMemory. */
  readonly memory?: { readonly maxBytes: ByteSize } | CacheMemory;
  readonly connection?: CacheConnection;
  /**
   * In a cluster, where values are read: 'primary', 'any' copy at random, or the 'nearest' copy. Replicas may
   * lack the latest changes. Default 'primary'.
   */
  readonly reads?: ReadsFrom;
}

const storageNames = ['url', 'nodes', 'sentinel', 'redis', 'memory', 'connection', 'reads'] as const;

/**
 * Makes a cache over a server, several servers, or memory. It connects in the background; reads load until then. Throws
 * a ClientOptionsError that lists all problems.
 */
export function createCache(where: string | CacheOptions): Cache {
  const options: CacheOptions = typeof where === 'string' ? { url: where } : where;
  const problems: string[] = [];
  if (typeof options !== 'object' || options === null) {
    throw new ClientOptionsError([`they are ${String(options)}; give a URL or an object with url.`]);
  }
  checkNames(options, storageNames, problems);
  if (options.connection !== undefined)
    checkObject('connection', options.connection, connectionNames, problems);
  const { reads = 'primary' } = options;
  if (!READS_FROM.includes(reads)) problems.push(`reads is ${shown(reads)}: give ${READS_FROM.join(', ')}.`);
  const behavior = resolveBehavior(options, problems);
  const storage = storageOf(options, problems);
  const regions = resolveRegions(options.alsoInvalidate, options.connection, storageOf, problems);
  throwProblems(problems);
  const { startEngine, feeds, keyPrefix } = storage as Storage;
  // Only a cache that never waits for a server can follow the fake timers of a test.
  const time = options.memory !== undefined && regions.length === 0 ? localTime : hostTime;
  return new Cache(
    new CacheCore(behavior, startEngine, time, createRandom().uint32(), feeds, regions, keyPrefix),
  );
}

function storageOf(options: CacheOptions, problems: string[]): Storage | undefined {
  const { url, nodes, sentinel, memory, redis, near, connection, reads = 'primary' } = options;
  const given = [url, nodes, sentinel, memory, redis].filter((one) => one !== undefined).length;
  if (given === 0 && 'url' in options) {
    problems.push('url is undefined: is the environment variable set that it comes from?');
    return undefined;
  }
  if (given !== 1) {
    problems.push(`${given} of url, nodes, sentinel, redis and memory are given: give one of them.`);
    return undefined;
  }
  if (memory instanceof CacheMemory) return memoryStorage(memory);
  if (memory !== undefined) {
    const isOne = checkObject('memory', memory, ['maxBytes'], problems);
    return isOne ? newMemoryStorage(memory.maxBytes, problems) : undefined;
  }
  if (redis !== undefined) return clientStorage(redis, near !== undefined && near !== false, problems);
  const inServers = { connection, reads };
  const address = sentinel === undefined ? url : sentinelUrlOf(sentinel, problems);
  if (address !== undefined) return overServer(address, inServers, problems);
  if (sentinel !== undefined) return undefined;
  return overNodes(nodes ?? [], inServers, problems);
}
