/** The `connection` option of `createCache`. */
import type { ConnectionOptions } from './connection-options.js';
import type { NatMap } from './nat-map.js';

const serverOptionNames = [
  'username',
  'password',
  'tls',
  'clientName',
  'connectDeadlineMs',
  'maxSilenceMs',
  'maxPendingCalls',
  'maxPendingBytes',
] as const;
export const sentinelOptionNames = ['username', 'password', 'tls'] as const;
export const connectionNames = [...serverOptionNames, 'sentinel', 'natMap'] as const;

type ServerConnection = Pick<ConnectionOptions, (typeof serverOptionNames)[number]>;

/**
 * Connection settings that a cache uses in addition to its URL. If the URL also contains a user name or a password, the
 * value in the URL takes precedence. A `rediss://` URL enables TLS even if `tls` is not set.
 *
 * @example
 * createCache({ url: 'rediss://cache.example.com', connection: { clientName: 'web-1', connectDeadlineMs: 5000 } });
 */
export interface CacheConnection extends ServerConnection {
  /**
   * The credentials and TLS options for the Sentinels, if the cache uses Redis Sentinel. By default, the client
   * connects to the Sentinels without a password, and uses the same `tls` setting as for the data servers.
   */
  sentinel?: Pick<ConnectionOptions, (typeof sentinelOptionNames)[number]>;
  /**
   * Translates the addresses that a cluster or a Sentinel announces, if this process cannot reach the servers at those
   * addresses. It works like the `natMap` option of ioredis. See docs/integrations/redis.md. Default: none.
   */
  natMap?: NatMap;
}
