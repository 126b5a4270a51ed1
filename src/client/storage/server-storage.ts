/**
 * Storage in one or several servers. What they are is known when they have answered:
 *
 *   ServersEngine ─┬─> GuardedEngine ──> NuthatchEngine or RedisEngine     one server; DetectEngine has asked it
 *                  ├─> RoutedEngine ───> a GuardedEngine for each server   independent servers
 *                  └─> ClusterEngine ──> a GuardedEngine for each node     a cluster
 */
import { Ring, type RingNode } from '../../ring/index.js';
import { checkObject } from '../cache-options.js';
import type { ConnectionOptions } from '../connection/connection-options.js';
import type { ReadsFrom } from '../core/index.js';
import type { EngineMakers } from '../engine/choose-engine.js';
import { ClusterEngine } from '../engine/cluster/cluster-engine.js';
import { redisCluster } from '../engine/cluster/redis/redis-cluster.js';
import { DetectEngine } from '../engine/detect-engine.js';
import { type Engine, type EngineHost, type EngineOptions, mayKeepNear } from '../engine/engine.js';
import { addressOf } from '../engine/engine-connection.js';
import { makeRedisEngine } from '../engine/redis/redis-server-engine.js';
import { RoutedEngine } from '../engine/routed-engine.js';
import { type ServerFound, ServersEngine } from '../engine/servers-engine.js';
import { changesOfServers } from '../fleet/change-feed.js';
import { FeedServers, fleetIdOf } from '../fleet/feed-servers.js';
import { Fleet } from '../fleet/fleet.js';
import { newRandom } from '../new-random.js';
import { hostTime } from '../time.js';
import type { CacheConnection } from './cache-connection.js';
import { serverAt } from './server-address.js';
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
const MAKERS: EngineMakers = { redis: makeRedisEngine };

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
    new Ring(ring);
  } catch (error) {
    problems.push((error as Error).message);
  }
  const ids = [...servers.keys()].sort();
  const inOrder = ids.map((id) => servers.get(id) ?? {});
  return overServers(inOrder, options, (host, engineOptions, found) => {
    const make = (id: string, node: number, inner: EngineHost): Engine =>
      new DetectEngine(servers.get(id) ?? {}, { ...engineOptions, node }, inner, { ...MAKERS, found });
    return new RoutedEngine({ nodes: ring, make, time: hostTime, random: newRandom() }, host);
  });
}

function overServers(
  servers: readonly ConnectionOptions[],
  { reads }: ServerStorageOptions,
  makeStandalone: (host: EngineHost, options: EngineOptions, found: ServerFound) => Engine,
): Storage {
  const feedServers = new FeedServers(servers);
  const startEngine: Storage['startEngine'] = (host, options) => {
    const random = newRandom();
    const ofCluster = { ...options, seeds: servers, reads, time: hostTime, random, feedServers };
    return new ServersEngine(
      {
        servers: servers.map(addressOf),
        time: hostTime,
        tracks: mayKeepNear(options),
        makeStandalone: (inner, found) => makeStandalone(inner, options, found),
        makeCluster: (inner, { kind }) =>
          new ClusterEngine(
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
      startFleet: (channels, listener) => new Fleet(feedServers, channels, listener, hostTime),
      startFeed: (prefix, changed, refused) => changesOfServers(feedServers, prefix, changed, refused),
    },
  };
}
