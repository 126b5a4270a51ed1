/**
 * Decides which engine a server gets. Support for another kind of server starts here.
 *
 *   a Nuthatch node                          'nuthatch': a NuthatchDriver for this server
 *   Redis from 6.2 on, Valkey                'redis': what `EngineMakers.redis` makes for this server
 *   a node of a cluster of either            'nuthatch-cluster', 'redis-cluster': one ClusterRouter for all its nodes
 *   older Redis, a Sentinel                  refused
 */
import { replyText } from '../connection/reply-text.js';
import type { DriverServer } from '../drivers/driver-connection.js';
import type { Engine, EngineListener, EngineOptions } from '../drivers/engine.js';

export interface FoundServer {
  readonly kind: 'nuthatch' | 'redis' | 'valkey';
  /** Its own version, not the Redis version that it is compatible with. */
  readonly version: string;
  readonly mode: string;
  /** Undefined for Redis and Valkey, and for a node that has not joined its cluster yet. */
  readonly clusterId?: string | undefined;
  /** For Redis and Valkey. False: a proxy may stand before the server, and its answers can overtake reports of changes. */
  readonly isDirect?: boolean | undefined;
}

export type EngineMaker = (
  server: DriverServer,
  options: EngineOptions,
  host: EngineListener,
  found: FoundServer,
) => Engine;

export interface EngineMakers {
  /** For Redis and Valkey. */
  readonly redis: EngineMaker;
  /** Called before the engine is made. `node` is its number. */
  readonly found?: (node: number, found: FoundServer) => void;
}

export type ClusterChoice = 'nuthatch-cluster' | 'redis-cluster';
export type EngineChoice = 'nuthatch' | 'redis' | ClusterChoice | { readonly refused: string };

/** Older versions have no SET with PXAT, which leases need. */
const OLDEST_REDIS = [6, 2] as const;

export function chooseEngine({ kind, version, mode }: FoundServer): EngineChoice {
  if (mode === 'sentinel')
    return { refused: ', a Sentinel, which keeps no keys; give redis+sentinel://HOST:PORT/GROUP' };
  if (kind === 'nuthatch') return mode === 'cluster' ? 'nuthatch-cluster' : 'nuthatch';
  const [major = 0, minor = 0] = version.split('.').map(Number);
  const [oldestMajor, oldestMinor] = OLDEST_REDIS;
  const isOld = kind === 'redis' && (major < oldestMajor || (major === oldestMajor && minor < oldestMinor));
  if (isOld) return { refused: `; Redis ${OLDEST_REDIS.join('.')} or newer is needed` };
  return mode === 'cluster' ? 'redis-cluster' : 'redis';
}

export function isClusterChoice(choice: EngineChoice): choice is ClusterChoice {
  return choice === 'nuthatch-cluster' || choice === 'redis-cluster';
}

/** `info`: the reply of INFO server. `mode`: from the greeting. */
export function foundServer(info: unknown, mode: string): FoundServer {
  const text = replyText(info);
  const field = (name: string): string | undefined => new RegExp(`^${name}:(\\S+)`, 'm').exec(text)?.[1];
  const nuthatch = field('nuthatch_version');
  if (nuthatch !== undefined)
    return { kind: 'nuthatch', version: nuthatch, mode, clusterId: field('nuthatch_cluster_id') };
  const valkey = field('valkey_version');
  // Proxies, such as that of Redis Cloud, do not name a program.
  const isDirect = field('executable') !== undefined;
  if (valkey !== undefined) return { kind: 'valkey', version: valkey, mode, isDirect };
  return { kind: 'redis', version: field('redis_version') ?? 'unknown', mode, isDirect };
}
