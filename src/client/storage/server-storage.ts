/** Storage on one or several servers. routing/discovery.ts finds out what they are, and yields the router for them. */
import type { CacheConnection } from '../connection/cache-connection.js';
import type { ConnectionOptions } from '../connection/connection-options.js';
import { serverAt } from '../connection/server-address.js';
import { addressOf } from '../drivers/driver-connection.js';
import { changesOfServers } from '../invalidate/change-feed.js';
import { ProcessCounter } from '../limit/process-counter.js';
import { checkObject } from '../options.js';
import { createRandom } from '../random.js';
import type { ReadsFrom } from '../routing/cluster/cluster-routes.pure.js';
import { Discovery } from '../routing/discovery.js';
import { ForwardingEngine } from '../routing/engine-source.js';
import { FeedServers, fleetIdOf } from '../routing/feed-servers.js';
import { HashRing } from '../routing/ring/hash-ring.pure.js';
import type { RingNode } from '../routing/ring/ring-nodes.pure.js';
import { hostTime } from '../time.js';
import type { Storage } from './storage.js';

/** One of several independent servers. */
export interface CacheServer {
  /** redis://user:password@host:port/database, rediss:// for TLS, or `host:port`. */
  readonly url: string;
  /** Its share of the keys, relative to the others. Default 1. */
  readonly weight?: number;
  /** Its name on the ring, which must stay the same when the address changes. Default: host and port. */
  readonly id?: string;
}

export interface ServerStorageOptions {
  readonly connection?: CacheConnection | undefined;
  readonly reads: ReadsFrom;
}

const serverNames: readonly (keyof CacheServer)[] = ['url', 'weight', 'id'];

export function overServer(url: string, options: ServerStorageOptions, problems: string[]): Storage {
  return overServers([serverAt(url, problems, options.connection)], undefined, options);
}

export function overNodes(
  nodes: readonly (string | CacheServer)[],
  options: ServerStorageOptions,
  problems: string[],
): Storage | undefined {
  if (!Array.isArray(nodes)) {
    problems.push(`nodes is ${String(nodes)}: give a list of URLs.`);
    return undefined;
  }
  const servers = new Map<string, ConnectionOptions>();
  const ring: RingNode[] = [];
  for (const [index, given] of nodes.entries()) {
    const node: CacheServer = typeof given === 'string' ? { url: given } : given;
    if (!checkObject(`nodes[${index}]`, node, serverNames, problems)) continue;
    const server = serverAt(node.url, problems, options.connection);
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
  return overServers(inOrder, ring, options);
}

function overServers(
  servers: readonly ConnectionOptions[],
  ring: readonly RingNode[] | undefined,
  { reads }: ServerStorageOptions,
): Storage {
  const feedServers = new FeedServers(servers);
  const startEngine: Storage['startEngine'] = (listener, options) =>
    new ForwardingEngine(
      new Discovery(
        { ...options, servers, ring, reads, time: hostTime, random: createRandom(), feedServers },
        listener,
      ),
    );
  return {
    startEngine,
    feeds: {
      fleetId: fleetIdOf(servers),
      startFleet: (channels, listener) => new ProcessCounter(feedServers, channels, listener, hostTime),
      startFeed: (prefix, changed, refused) => changesOfServers(feedServers, prefix, changed, refused),
    },
  };
}
