/** The clients of an application that a cache can use. They are recognized by their methods, so none is imported. */
import { ClientOptionsError } from '../../../errors.js';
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

export type ExistingClient =
  | IoredisClient
  | NodeRedisClient
  | NodeRedisCluster
  | NodeRedisSentinel
  | GlideClient;

type Methods = Readonly<Record<string, unknown>>;

const ACCEPTED = 'of ioredis, iovalkey, node-redis or @valkey/valkey-glide';

/** Throws a ClientOptionsError if the client cannot be used. */
export function adapterFor(client: ExistingClient): ClientAdapter {
  const adapter = recognize(client);
  if (typeof adapter === 'string') throw new ClientOptionsError([adapter]);
  return adapter;
}

/** Returns the problem if the client cannot be used. */
function recognize(client: ExistingClient): ClientAdapter | string {
  if (typeof client !== 'object' || client === null) {
    // A URL may contain a password, and a function is long.
    const given = /string|function/.test(typeof client) ? `a ${typeof client}` : String(client);
    return `client is ${given}; give one ${ACCEPTED}, or a URL as url.`;
  }
  const has = (method: string): boolean => typeof (client as unknown as Methods)[method] === 'function';
  if (has('callBuffer'))
    return problemOfIoredis(client as IoredisClient) ?? new IoredisAdapter(client as IoredisClient);
  if (has('customCommand')) return problemOfGlide(client) ?? new GlideAdapter(client as GlideClient);
  if (has('then')) return 'client is a promise. Await it, and pass the client that it resolves to.';
  if (client.constructor?.name === 'RedisLegacyClient')
    return 'client comes from legacy() of node-redis, which uses callbacks; give the client itself.';
  if (!has('sendCommand')) return `client is not one ${ACCEPTED}; give one of these.`;
  if (has('nodeClient')) return adapterOfCluster(client as NodeRedisCluster);
  if (has('getMasterNode')) return adapterOfSentinel(client as NodeRedisSentinel);
  if (has('select')) return adapterOfClient(client as NodeRedisClient);
  return 'client is a pool of node-redis, which sends the commands of one key over several connections, in any order; give a client of createClient, which sends many at a time.';
}

function problemOfIoredis({ options }: IoredisInternals): string | undefined {
  if (options?.redisOptions?.stringNumbers)
    return 'client has the option redisOptions.stringNumbers, but the cache needs integer replies as numbers. Create the client without this option.';
  // Any value in the query of a URL turns the option on, even `false`.
  if (options?.stringNumbers)
    return 'client has the option stringNumbers, and the cache needs numbers as numbers; make it without this option.';
  if (options?.role === 'slave')
    return "client has the option role: 'slave', and replicas take no writes; give one without.";
  return undefined;
}

function problemOfGlide(client: object): string | undefined {
  const { config, invokeScriptWithRoute } = client as { config?: Methods; invokeScriptWithRoute?: unknown };
  // The client for clusters ignores this option.
  if (config?.['readOnly'] === true && invokeScriptWithRoute === undefined)
    return 'client has the option readOnly, but the cache needs to run scripts and to write. Create the client without this option.';
  return undefined;
}
