/** The `sentinel` option of `createCache`. It is converted to a Sentinel URL, which sentinel-url.ts then parses. */
import { checkObject, shown } from '../errors/option-problems.js';

/**
 * A Redis or Valkey primary and its replicas, monitored by Sentinels. The client asks the Sentinels which server is the
 * primary, and switches to the new primary after a failover.
 *
 * @example
 * createCache({ sentinel: { hosts: ['10.0.0.1', '10.0.0.2:26380'], group: 'mymaster' } });
 */
export interface CacheSentinel {
  /**
   * The addresses of one or more Sentinels, as `'host'` or `'host:port'`. The default port is 26379. The client
   * discovers the remaining Sentinels by itself.
   */
  readonly hosts: readonly string[];
  /** The name under which the Sentinels monitor the primary, such as `'mymaster'`. */
  readonly group: string;
  /** The number of the database to select. Default: `0`. */
  readonly database?: number;
}

const names: readonly (keyof CacheSentinel)[] = ['hosts', 'group', 'database'];

/** Converts the option to a URL. If the option is invalid, adds a message to `problems` and returns `undefined`. */
export function sentinelUrlOf(given: CacheSentinel, problems: string[]): string | undefined {
  const before = problems.length;
  if (!checkObject('sentinel', given, names, problems)) return undefined;
  const { hosts, group, database = 0 } = given;
  const areHosts = Array.isArray(hosts) && hosts.length > 0 && hosts.every(isHost);
  if (!areHosts)
    problems.push(
      `sentinel.hosts must be an array of addresses such as ['10.0.0.1:26379'], but is ${shown(hosts)}.`,
    );
  if (typeof group !== 'string' || !/^[\w.-]+$/.test(group))
    problems.push(`sentinel.group must be the name of a group, such as 'mymaster', but is ${shown(group)}.`);
  if (!Number.isInteger(database) || database < 0)
    problems.push(`sentinel.database must be an integer of at least 0, but is ${shown(database)}.`);
  if (problems.length > before) return undefined;
  return `redis+sentinel://${hosts.join(',')}/${group}/${database}`;
}

function isHost(host: unknown): boolean {
  return typeof host === 'string' && /^[^\s,/?#@]+$/.test(host);
}
