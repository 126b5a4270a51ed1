/**
 * Parses a Redis Sentinel URL, which lists the Sentinels and names the group that they monitor:
 *
 *   redis+sentinel://[[user][:password]@]host[:port][,host[:port]...]/group[/database][?parameters]
 *
 * The scheme rediss+sentinel:// enables TLS. The user and the password are for the data servers. The credentials for
 * the Sentinels go in the parameters `sentinel_username` and `sentinel_password`. All other parameters are the same as
 * in an ordinary URL (see url-parameters.ts).
 */
import { ClientOptionsError } from '../errors/errors.js';
import type { ServerAddress } from './connection-options.js';
import { readServerUrl, unquoted } from './redis-url.js';

export interface SentinelUrl {
  readonly group: string;
  /** The settings for the group's data servers. They have no host or port, because the Sentinels supply those. */
  readonly server: ServerAddress;
  readonly sentinels: readonly ServerAddress[];
}

const FORM = 'redis+sentinel://user:password@host1:26379,host2:26379/mymaster/0';
const scheme = /^(?:(redis|valkey)(s?)[+-])?sentinel:\/\//i;

/**
 * Parses a Sentinel URL. Returns `undefined` if the URL does not have a Sentinel scheme. Set `hasPassword` if the
 * password is passed separately. In that case, the URL may contain a user name without a password.
 *
 * @throws {ClientOptionsError} If the URL has a Sentinel scheme but is invalid.
 */
export function readSentinelUrl(text: string, { hasPassword = false } = {}): SentinelUrl | undefined {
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
  const { host: _, ...server } = readServerUrl(ofServer, { hasPassword });
  const sentinels = hosts
    .split(',')
    .map((host) => ({ ...readServerUrl(`redis://${host}`, { hasPassword: true }), ...access }));
  return { group, server, sentinels };
}
