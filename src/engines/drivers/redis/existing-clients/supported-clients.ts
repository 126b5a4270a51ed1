/**
 * Recognizes the Redis clients that a cache can use. They are identified by their methods, so no library is imported.
 */
import { ClientOptionsError } from '../../../errors/errors.js';
import { warnOnce } from '../../../errors/warnings.js';
import type { ClientAdapter } from './client-adapter.js';
import { GlideAdapter, type GlideClient } from './glide-adapter.js';
import { IoredisAdapter, type IoredisClient, type IoredisInternals } from './ioredis-adapter.js';
import {
  adapterOfClient,
  adapterOfCluster,
  adapterOfSentinel,
  type NodeRedisClient,
  type NodeRedisCluster,
  type NodeRedisSentinel,
} from './node-redis-adapter.js';

export type { GlideClient, IoredisClient, NodeRedisClient, NodeRedisCluster, NodeRedisSentinel };

/**
 * An existing Redis client of your application, which you can pass to `createCache` as the `redis` option. The client
 * can come from ioredis, iovalkey, node-redis or Valkey GLIDE.
 *
 * The cache never closes the client. A near cache is not available with an existing client. `createCache` throws a
 * ClientOptionsError for a client that it cannot use, such as a node-redis pool.
 *
 * @example
 * import { Redis } from 'ioredis';
 *
 * const cache = createCache({ redis: new Redis(), ttl: '5m' });
 */
export type ExistingClient =
  | IoredisClient
  | NodeRedisClient
  | NodeRedisCluster
  | NodeRedisSentinel
  | GlideClient;

type Methods = Readonly<Record<string, unknown>>;

const LIBRARIES = 'ioredis, iovalkey, node-redis or @valkey/valkey-glide';

/** Throws a ClientOptionsError if the client cannot be used. */
export function adapterFor(client: ExistingClient): ClientAdapter {
  if (typeof client !== 'object' || client === null) {
    // The value itself is not shown, because a URL may contain a password and a function may be long.
    const given = /string|function/.test(typeof client) ? `a ${typeof client}` : String(client);
    refuse(
      `The Redis client must come from ${LIBRARIES}, but is ${given}. To connect to a URL, use the url option.`,
    );
  }
  const has = (method: string): boolean => typeof (client as unknown as Methods)[method] === 'function';
  if (has('callBuffer')) {
    checkIoredis(client as IoredisClient);
    return new IoredisAdapter(client as IoredisClient);
  }
  if (has('customCommand')) {
    checkGlide(client);
    return new GlideAdapter(client as GlideClient);
  }
  if (has('then'))
    refuse('The Redis client is a promise. Await it, and pass the client that it resolves to.');
  if (client.constructor?.name === 'RedisLegacyClient')
    refuse(
      'The Redis client comes from legacy() of node-redis, which uses callbacks. Pass the original client.',
    );
  if (!has('sendCommand')) refuse(`The Redis client was not recognized. Pass a client from ${LIBRARIES}.`);
  if (has('nodeClient')) return adapterOfCluster(client as NodeRedisCluster);
  if (has('getMasterNode')) return adapterOfSentinel(client as NodeRedisSentinel);
  if (has('select')) return adapterOfClient(client as NodeRedisClient);
  return refuse(
    'The Redis client is a node-redis pool, which may reorder the commands for a key because it uses several connections. Pass a client from createClient, which can also have many commands in flight.',
  );
}

function checkIoredis({ options }: IoredisInternals): void {
  if (options?.redisOptions?.stringNumbers)
    refuse(
      'The Redis client has the option redisOptions.stringNumbers, but the cache needs integer replies as numbers. Create the client without this option.',
    );
  // In the query string of a URL, any value turns the option on, even `false`.
  if (options?.stringNumbers)
    refuse(
      'The Redis client has the option stringNumbers, but the cache needs integer replies as numbers. Create the client without this option.',
    );
  if (options?.role === 'slave')
    refuse(
      "The Redis client has the option role: 'slave', but replicas do not accept writes. Create the client without this option.",
    );
  if (options?.sentinels && !options.failoverDetector)
    warnOnce({
      code: 'NO_FAILOVER_DETECTOR',
      message:
        'After a failover, this Sentinel client can keep using the old primary for about 10 s, during which it reads stale values and loses deletes. Create it with failoverDetector: true, and with sentinelCommandTimeout: 1000 so that a frozen Sentinel cannot block it.',
    });
}

function checkGlide(client: object): void {
  const { config, invokeScriptWithRoute } = client as { config?: Methods; invokeScriptWithRoute?: unknown };
  // GLIDE's cluster client ignores this option.
  if (config?.['readOnly'] === true && invokeScriptWithRoute === undefined)
    refuse(
      'The Redis client has the option readOnly, but the cache needs to run scripts and to write. Create the client without this option.',
    );
}

function refuse(problem: string): never {
  throw new ClientOptionsError([problem]);
}
