/**
 * Determines the kind of a server from its reply to INFO. To support another kind of server, start here.
 *
 *   'nuthatch'            a standalone Nuthatch node
 *   'redis'               a standalone server that runs Valkey, or Redis 6.2 or later
 *   'nuthatch-cluster'    a node of a Nuthatch cluster
 *   'redis-cluster'       a node of a Redis or Valkey cluster
 *   'sentinel'            a Sentinel, which cannot be used because it stores no keys
 *   'old-redis'           a version of Redis that cannot be used
 *   'old-nuthatch'        a build of Nuthatch from before its first release, which lacks some commands
 */

import { replyToString } from '../connection/reply-text.js';
import type { FoundServer } from '../drivers/driver-factory.js';
import { isDirectServer } from '../drivers/driver-factory.js';

export type ClusterServerKind = 'nuthatch-cluster' | 'redis-cluster';
export type ServerKind = 'nuthatch' | 'redis' | ClusterServerKind | 'sentinel' | 'old-redis' | 'old-nuthatch';

/** Earlier versions lack the PXAT option of SET, which the scripts for load leases need. */
export const OLDEST_REDIS = [6, 2] as const;

export function serverKindOf({ kind, version, mode, isUnreleased }: FoundServer): ServerKind {
  if (isUnreleased) return 'old-nuthatch';
  if (mode === 'sentinel') return 'sentinel';
  if (kind === 'nuthatch') return mode === 'cluster' ? 'nuthatch-cluster' : 'nuthatch';
  const [major = 0, minor = 0] = version.split('.').map(Number);
  const [oldestMajor, oldestMinor] = OLDEST_REDIS;
  const isOld = kind === 'redis' && (major < oldestMajor || (major === oldestMajor && minor < oldestMinor));
  if (isOld) return 'old-redis';
  return mode === 'cluster' ? 'redis-cluster' : 'redis';
}

export function isClusterKind(kind: ServerKind): kind is ClusterServerKind {
  return kind === 'nuthatch-cluster' || kind === 'redis-cluster';
}

/** Parses the reply to `INFO server`. `mode` comes from the server's reply to HELLO. */
export function parseServerInfo(info: unknown, mode: string): FoundServer {
  const field = (name: string): string | undefined => infoField(info, name);
  const nuthatch = field('nuthatch_version');
  // The builds before the release 0.1.0 report its version too, but lack this field.
  if (nuthatch === '0.1.0' && field('scan_allowed') === undefined)
    return { kind: 'nuthatch', version: nuthatch, mode, isUnreleased: true };
  if (nuthatch !== undefined)
    return { kind: 'nuthatch', version: nuthatch, mode, clusterId: field('nuthatch_cluster_id') };
  const valkey = field('valkey_version');
  const isDirect = isDirectServer(replyToString(info));
  if (valkey !== undefined) return { kind: 'valkey', version: valkey, mode, isDirect };
  return { kind: 'redis', version: field('redis_version') ?? 'unknown', mode, isDirect };
}

export function infoField(info: unknown, name: string): string | undefined {
  return new RegExp(`^${name}:(\\S+)`, 'm').exec(replyToString(info))?.[1];
}
