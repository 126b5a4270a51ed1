/**
 * Parses the address of a group that Sentinels watch:
 *
 *   redis+sentinel://[[user][:password]@]host[:port][,host[:port]...]/group[/database][?parameters]
 *
 * rediss+sentinel:// is for TLS. User and password are those of the servers. Sentinels have the parameters
 * `sentinel_username` and `sentinel_password`; all others are as in redis-url.ts.
 */
import { ClientOptionsError } from '../errors.js';
import type { ServerAddress } from './connection-options.js';
import { readServerUrl, unquoted } from './redis-url.js';

export interface SentinelUrl {
  readonly group: string;
  /** How to connect to the servers of the group, without host and port. */
  readonly server: ServerAddress;
  readonly sentinels: readonly ServerAddress[];
}

const FORM = 'redis+sentinel://user:password@host1:26379,host2:26379/mymaster/0';
const scheme = /^(?:(redis|valkey)(s?)[+-])?sentinel:\/\//i;

/** Undefined: the URL is of a server. Throws a ClientOptionsError. */
export function readSentinelUrl(text: string, hasPassword: boolean): SentinelUrl | undefined {
  const url = unquoted(text);
  const [begin, , secure = ''] = scheme.exec(url) ?? [];
  if (begin === undefined) return undefined;
  const [, user = '', hosts, group, database = '', search = '', hash = ''] =
    /^([^/?#]*@)?([^/?#@]+)\/([\w.-]+)(\/[^?#]*)?(\?[^#]*)?(#.*)?$/s.exec(url.slice(begin.length)) ?? [];
  if (hosts === undefined || /^\d*$/.test(group))
    throw new ClientOptionsError([
      `A Sentinel URL must list the Sentinels and name their group. Use the form ${FORM}.`,
    ]);
  const parameters = new URLSearchParams(search);
  const access: ServerAddress = {};
  for (const name of ['username', 'password'] as const) {
    const value = parameters.get(`sentinel_${name}`);
    if (value !== null) access[name] = value;
    parameters.delete(`sentinel_${name}`);
  }
  const ofServer = `redis${secure}://${user}${group}${database}?${parameters}${hash}`;
  const { host: _, ...server } = readServerUrl(ofServer, hasPassword);
  const sentinels = hosts
    .split(',')
    .map((host) => ({ ...readServerUrl(`redis://${host}`, true), ...access }));
  return { group, server, sentinels };
}
