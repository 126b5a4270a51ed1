/** From what the application writes, a URL and the option `connection`, to the options of a connection. */
import { checkObject } from '../options.js';
import { createRandom } from '../random.js';
import { problemsOf } from '../storage/storage.js';
import { type CacheConnection, ofSentinels } from './cache-connection.js';
import type { ConnectionOptions, TlsOptions } from './connection-options.js';
import { resolveConnectionOptions } from './connection-options.js';
import { PrimaryEndpoint } from './primary-endpoint.js';
import { readServerUrl } from './redis-url.js';
import { SentinelGroup } from './sentinel-group.js';
import { readSentinelUrl, type SentinelUrl } from './sentinel-url.js';

export function serverAt(
  url: string,
  problems: string[],
  connection: CacheConnection = {},
): ConnectionOptions {
  const { sentinel, ...ofServer } = connection;
  if (sentinel !== undefined && !checkObject('connection.sentinel', sentinel, ofSentinels, problems))
    return {};
  try {
    const hasPassword = connection.password !== undefined;
    const group = readSentinelUrl(String(url), hasPassword);
    const address = group?.server ?? readServerUrl(url, hasPassword);
    const server = { ...ofServer, ...address, ...tlsOf(address.tls, connection.tls) };
    if (group === undefined && sentinel !== undefined)
      problems.push(
        'connection.sentinel is set, but the URL is not a Sentinel URL. Use the form redis+sentinel://HOST,HOST/GROUP.',
      );
    const endpoint =
      group === undefined ? new PrimaryEndpoint(createRandom()) : sentinelsOf(group, server.tls, sentinel);
    resolveConnectionOptions({ ...server, endpoint });
    return { ...server, endpoint };
  } catch (error) {
    problems.push(problemsOf(error));
    return {};
  }
}

function sentinelsOf(
  { group, sentinels }: SentinelUrl,
  tls: ConnectionOptions['tls'] = false,
  access: CacheConnection['sentinel'] = {},
): SentinelGroup {
  const servers = sentinels.map((address) => ({ tls, ...access, ...address }));
  for (const server of servers) resolveConnectionOptions(server);
  return new SentinelGroup(group, servers);
}

/** The URL decides whether there is TLS, the options how. */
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
