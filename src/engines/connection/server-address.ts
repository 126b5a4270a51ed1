/** Combines a URL and the `connection` option of `createCache` into the options for a `Connection`. */
import { checkObject, problemsOf } from '../errors/option-problems.js';
import { createRandom } from '../time/random.js';
import { type CacheConnection, sentinelOptionNames } from './cache-connection.js';
import type { ConnectionOptions, TlsOptions } from './connection-options.js';
import { resolveConnectionOptions } from './connection-options.js';
import { PrimaryEndpoint } from './dns-failover.js';
import type { TranslateAddress } from './nat-map.js';
import { readServerUrl } from './redis-url.js';
import { SentinelGroup } from './sentinel-failover.js';
import { readSentinelUrl, type SentinelUrl } from './sentinel-url.js';

/** The handshake, the setup of a driver and a tracked read each need room for several commands at once. */
const MIN_PENDING_CALLS = 10;
/** The source of each Lua script must fit, together with its arguments. */
const MIN_PENDING_BYTES = 16 * 1024;

/**
 * Returns the connection options for a server or a Sentinel group. Adds a description of each mistake to `problems`.
 * `translate` applies to the addresses that the Sentinels report, and not to those in the URL.
 */
export function serverAt(
  url: string,
  problems: string[],
  connection: CacheConnection = {},
  translate?: TranslateAddress,
): ConnectionOptions {
  const { sentinel, natMap: _, ...ofServer } = connection;
  if (sentinel !== undefined && !checkObject('connection.sentinel', sentinel, sentinelOptionNames, problems))
    return {};
  try {
    const hasPassword = connection.password !== undefined;
    const group = readSentinelUrl(String(url), { hasPassword });
    const address = group?.server ?? readServerUrl(url, { hasPassword });
    const server = { ...ofServer, ...address, ...tlsOf(address.tls, connection.tls) };
    if (group === undefined && sentinel !== undefined)
      problems.push(
        'connection.sentinel is set, but the URL is not a Sentinel URL. Use the form redis+sentinel://HOST,HOST/GROUP.',
      );
    const announcement = { translate, sentinelHosts: group?.sentinels.flatMap(({ host }) => host ?? []) };
    const options =
      group === undefined
        ? { ...server, endpoint: new PrimaryEndpoint(createRandom()) }
        : { ...server, announcement, endpoint: sentinelsOf(group, announcement, server.tls, sentinel) };
    const { maxPendingCalls, maxPendingBytes } = resolveConnectionOptions(options);
    return {
      ...options,
      ...(maxPendingCalls < MIN_PENDING_CALLS && { maxPendingCalls: MIN_PENDING_CALLS }),
      ...(maxPendingBytes < MIN_PENDING_BYTES && { maxPendingBytes: MIN_PENDING_BYTES }),
    };
  } catch (error) {
    problems.push(problemsOf(error));
    return {};
  }
}

function sentinelsOf(
  { group, sentinels }: SentinelUrl,
  announcement: ConnectionOptions['announcement'],
  tls: ConnectionOptions['tls'] = false,
  access: CacheConnection['sentinel'] = {},
): SentinelGroup {
  const servers = sentinels.map((address) => ({ tls, ...access, ...address }));
  for (const server of servers) resolveConnectionOptions(server);
  return new SentinelGroup(group, servers, announcement);
}

/** If the URL enables TLS, the `tls` option can configure it but cannot turn it off. */
function tlsOf(
  inUrl: ConnectionOptions['tls'],
  given: ConnectionOptions['tls'],
): Pick<ConnectionOptions, 'tls'> {
  const tls = inUrl === undefined ? given : { ...asOptions(inUrl), ...asOptions(given) };
  return tls === undefined ? {} : { tls };
}

function asOptions(tls: boolean | TlsOptions | undefined): TlsOptions {
  return typeof tls === 'object' ? tls : {};
}
