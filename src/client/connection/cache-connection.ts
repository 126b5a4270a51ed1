/** The option `connection`. */
import type { ConnectionOptions } from './connection-options.js';

const ofServers = [
  'username',
  'password',
  'tls',
  'clientName',
  'connectDeadlineMs',
  'maxSilenceMs',
  'maxPendingCalls',
  'maxPendingBytes',
] as const;
export const ofSentinels = ['username', 'password', 'tls'] as const;
export const connectionNames = [...ofServers, 'sentinel'] as const;

type ServerConnection = Pick<ConnectionOptions, (typeof ofServers)[number]>;

/** Connection options that a URL cannot contain, or that override it. */
export interface CacheConnection extends ServerConnection {
  /**
   * How to connect to Sentinels, if the URL names them. Default: without a password, and with the same `tls` as to the
   * servers.
   */
  sentinel?: Pick<ConnectionOptions, (typeof ofSentinels)[number]>;
}
