/**
 * Storage in one or several servers. What they are is known when they have answered:
 *
 *   ServersEngine ─┬─> ServerNode ──> NuthatchDriver or RedisDriver     one server; DetectEngine has asked it
 *                  ├─> RingRouter ───> a ServerNode for each server   independent servers
 *                  └─> ClusterRouter ──> a ServerNode for each node     a cluster
 */

import type { CacheConnection } from '../connection/cache-connection.js';
import type { ConnectionOptions } from '../connection/connection-options.js';
import { serverAt } from '../connection/server-address.js';
import { addressOf } from '../drivers/driver-connection.js';
import { type Engine, type EngineListener, type EngineOptions, mayUseNearCache } from '../drivers/engine.js';
import { createRedisDriver } from '../drivers/redis/connect-redis.js';
import { changesOfServers } from '../invalidate/change-feed.js';
import { ProcessCounter } from '../limit/process-counter.js';
import { checkObject } from '../options.js';
import { createRandom } from '../random.js';
import { ClusterRouter } from '../routing/cluster/cluster-router.js';
import type { ReadsFrom } from '../routing/cluster/cluster-routes.pure.js';
import { redisCluster } from '../routing/cluster/redis/redis-cluster.js';
import { DetectEngine } from '../routing/detect-engine.js';
import { type ServerFound, ServersEngine } from '../routing/discovery.js';
import { FeedServers, fleetIdOf } from '../routing/feed-servers.js';
import { HashRing } from '../routing/ring/hash-ring.pure.js';
import type { RingNode } from '../routing/ring/ring-nodes.pure.js';
import { RingRouter } from '../routing/ring/ring-router.js';
import type { EngineMakers } from '../routing/server-kind.js';
import { hostTime } from '../time.js';
import { guarded, type Storage } from './storage.js';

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
const MAKERS: EngineMakers = { redis: createRedisDriver };

export function overServer(url: string, options: ServerStorageOptions, problems: string[]): Storage {
  const server = serverAt(url, problems, options.connection);
  return overServers([server], options, (host, engineOptions, found) =>
    guarded(host, (inner) => new DetectEngine(server, engineOptions, inner, { ...MAKERS, found })),
  );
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
  return overServers(inOrder, options, (host, engineOptions, found) => {
    const make = (id: string, node: number, inner: EngineListener): Engine =>
      new DetectEngine(servers.get(id) ?? {}, { ...engineOptions, node }, inner, { ...MAKERS, found });
    return new RingRouter({ nodes: ring, make, time: hostTime, random: createRandom() }, host);
  });
}

function overServers(
  servers: readonly ConnectionOptions[],
  { reads }: ServerStorageOptions,
  makeStandalone: (host: EngineListener, options: EngineOptions, found: ServerFound) => Engine,
): Storage {
  const feedServers = new FeedServers(servers);
  const startEngine: Storage['startEngine'] = (host, options) => {
    const random = createRandom();
    const ofCluster = { ...options, seeds: servers, reads, time: hostTime, random, feedServers };
    return new ServersEngine(
      {
        servers: servers.map(addressOf),
        time: hostTime,
        tracks: mayUseNearCache(options),
        makeStandalone: (inner, found) => makeStandalone(inner, options, found),
        makeCluster: (inner, { kind }) =>
          new ClusterRouter(
            kind === 'nuthatch' ? ofCluster : { ...ofCluster, kind: redisCluster(kind, reads) },
            inner,
          ),
      },
      host,
    );
  };
  return {
    startEngine,
    feeds: {
      fleetId: fleetIdOf(servers),
      startFleet: (channels, listener) => new ProcessCounter(feedServers, channels, listener, hostTime),
      startFeed: (prefix, changed, refused) => changesOfServers(feedServers, prefix, changed, refused),
    },
  };
}
