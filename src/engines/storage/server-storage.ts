/**
 * Sets up a cache that stores its values on one or more servers. routing/discovery.ts detects what kind of servers they
 * are, and provides the matching router.
 */

import type { CacheConnection } from '../connection/cache-connection.js';
import type { ConnectionOptions } from '../connection/connection-options.js';
import { resolveNatMap, type TranslateAddress } from '../connection/nat-map.js';
import { serverAt } from '../connection/server-address.js';
import { addressOf } from '../drivers/driver-connection.js';
import { checkObject, shown } from '../errors/option-problems.js';
import { changesOfServers } from '../feeds/change-feed.js';
import { FeedServers, serversIdOf } from '../feeds/feed-servers.js';
import { scanServers } from '../feeds/key-scan.js';
import { busOfServers } from '../feeds/message-bus.js';
import { ProcessCounter } from '../feeds/process-counter.js';
import type { ReadsFrom } from '../routing/cluster/cluster-routes.pure.js';
import { Discovery } from '../routing/discovery.js';
import { HashRing } from '../routing/ring/hash-ring.pure.js';
import type { RingNode } from '../routing/ring/ring-nodes.pure.js';
import { createRandom } from '../time/random.js';
import { hostTime } from '../time/time-source.js';
import type { Storage } from './storage.js';

/** One of several standalone servers in the option `nodes`. */
export interface CacheServer {
  /** The address of the server, in any form that the option `url` accepts. */
  readonly url: string;
  /**
   * The server's share of the keys, relative to the weights of the other servers. The minimum is 0.01, and the weights
   * of all servers may add up to at most 1,024. Default: `1`.
   */
  readonly weight?: number;
  /**
   * The name that determines the server's position on the hash ring. Set an `id` if the address may change, so that the
   * same keys still map to this server. It consists of 1 to 255 printable ASCII characters without spaces, and must be
   * unique. Default: the server's host and port.
   */
  readonly id?: string;
}

export interface ServerStorageOptions {
  readonly connection?: CacheConnection | undefined;
  readonly reads: ReadsFrom;
}

const serverNames: readonly (keyof CacheServer)[] = ['url', 'weight', 'id'];

export function singleServerStorage(url: string, options: ServerStorageOptions, problems: string[]): Storage {
  const translate = resolveNatMap(options.connection?.natMap, problems);
  return discoveredStorage(
    [serverAt(url, problems, options.connection, translate)],
    undefined,
    options,
    translate,
  );
}

export function serverListStorage(
  nodes: readonly (string | CacheServer)[],
  options: ServerStorageOptions,
  problems: string[],
): Storage | undefined {
  if (!Array.isArray(nodes)) {
    // The message does not show the contents of a string or an object, because they may include a password.
    const actual =
      typeof nodes === 'string'
        ? 'a string'
        : typeof nodes === 'object' && nodes !== null
          ? 'an object'
          : shown(nodes);
    problems.push(`nodes must be an array of URLs, but is ${actual}.`);
    return undefined;
  }
  const translate = resolveNatMap(options.connection?.natMap, problems);
  const servers = new Map<string, ConnectionOptions>();
  const ring: RingNode[] = [];
  for (const [index, given] of nodes.entries()) {
    const node: CacheServer = typeof given === 'string' ? { url: given } : given;
    if (!checkObject(`nodes[${index}]`, node, serverNames, problems)) continue;
    const server = serverAt(node.url, problems, options.connection, translate);
    const id = node.id ?? addressOf(server);
    servers.set(id, server);
    ring.push({ id, ...(node.weight !== undefined && { weight: node.weight }) });
  }
  try {
    new HashRing(ring);
  } catch (error) {
    problems.push((error as Error).message);
  }
  const ids = [...servers.keys()].sort();
  const inOrder = ids.map((id) => servers.get(id) ?? {});
  return discoveredStorage(inOrder, ring, options, translate);
}

function discoveredStorage(
  servers: readonly ConnectionOptions[],
  ring: readonly RingNode[] | undefined,
  { reads }: ServerStorageOptions,
  translate: TranslateAddress | undefined,
): Storage {
  const feedServers = new FeedServers(servers);
  const startEngine: Storage['startEngine'] = (listener, options) =>
    new Discovery(
      { ...options, servers, ring, reads, translate, time: hostTime, random: createRandom(), feedServers },
      listener,
    );
  return {
    startEngine,
    feeds: {
      serversId: serversIdOf(servers),
      startProcessCounter: (channels, listener) =>
        new ProcessCounter(feedServers, channels, listener, hostTime),
      startFeed: (prefix, changed, refused) => changesOfServers(feedServers, prefix, changed, refused),
      scan: (scan) => scanServers(feedServers, scan),
      joinBus: (...given) => busOfServers(feedServers, ...given),
    },
  };
}
