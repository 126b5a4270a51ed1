/**
 * Decides how to connect to an address that a cluster or a Sentinel has announced.
 *
 * The rest of the client knows a server only by its announced address, which redirections, events and statistics use
 * too. The address is translated just before a socket is opened, so the translation applies to every connection.
 */
import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import { formatAddress, type ResolvedConnectionOptions } from './connection-options.js';

/**
 * Returns the options for one attempt to connect.
 *
 * @throws {ClientError} If the `natMap` function fails.
 */
export function optionsForAttempt(options: ResolvedConnectionOptions): ResolvedConnectionOptions {
  const { announcement } = options;
  if (announcement === undefined) return options;
  const target = announcement.translate?.(options);
  const { host, port } = target ?? options;
  const address = target ? `${formatAddress(host, port)} (announced as ${options.address})` : options.address;
  // Some clusters and Sentinels announce servers by IP address, but have a certificate for the host name in the URL.
  const { seedHost, sentinelHosts = [] } = announcement;
  const standsIn = (name: string): boolean => isIP(host) !== 0 && isIP(name) === 0;
  const hosts = [host, options.host, ...(seedHost !== undefined && standsIn(seedHost) ? [seedHost] : [])];
  // A Sentinel's name is not sent as the server name, because a proxy could then route the connection to that Sentinel.
  const servername = hosts.find((name) => isIP(name) === 0);
  const tls = acceptingAny([...sentinelHosts.filter(standsIn), ...new Set(hosts)], servername, options.tls);
  return { ...options, host, port, address, tls };
}

/** Accepts a certificate for any of the hosts, unless the application has chosen how to check the server's identity. */
function acceptingAny(
  hosts: readonly string[],
  servername: string | undefined,
  tls: ResolvedConnectionOptions['tls'],
): ResolvedConnectionOptions['tls'] {
  if (tls === undefined || tls.servername !== undefined || tls.checkServerIdentity !== undefined) return tls;
  return {
    ...tls,
    ...(servername !== undefined && { servername }),
    checkServerIdentity: (_, certificate) => {
      const errors = hosts.map((host) => checkServerIdentity(host, certificate));
      return errors.includes(undefined) ? undefined : errors.at(-1);
    },
  };
}
