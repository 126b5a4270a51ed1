/** The option `sentinel`, which is turned into a URL: sentinel-url.ts. */
import { shown } from '../call-options.js';
import { checkObject } from '../options.js';

/** A group of Redis or Valkey servers that Sentinels watch. */
export interface CacheSentinel {
  /** Some of the Sentinels: 'host' or 'host:port'. The default port is 26379. */
  readonly hosts: readonly string[];
  /** The name of the group, such as 'mymaster'. */
  readonly group: string;
  /** Default 0. */
  readonly database?: number;
}

const names: readonly (keyof CacheSentinel)[] = ['hosts', 'group', 'database'];

/** Undefined after adding to the problems. */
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
