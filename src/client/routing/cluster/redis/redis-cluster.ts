/** Clusters of Redis (from 6.2 on) and Valkey. */

import { TagTracker } from '../../../drivers/redis/tags/tag-tracker.js';
import { ReplyFailure } from '../../../errors.js';
import type { ClusterKind } from '../cluster-kind.js';
import type { ReadsFrom } from '../cluster-routes.pure.js';
import { RedisClusterDriver } from './redis-cluster-driver.js';
import { RedisTopologyReader } from './redis-topology-reader.js';

/**
 * These errors are temporary, and the command was not executed. Redirections are followed first, and repeated while
 * nodes disagree. Other passing errors, such as OOM, are as on a standalone server.
 */
const refusedForNow: ReadonlySet<string> = new Set([
  'ASK',
  'CLUSTERDOWN',
  'LOADING',
  'MASTERDOWN',
  'MOVED',
  'READONLY',
  'TRYAGAIN',
]);

/** `name`: 'redis' or 'valkey'. */
export function redisCluster(name: string, reads: ReadsFrom): ClusterKind {
  const readsReplicas = reads !== 'primary';
  return {
    name,
    movesKeys: true,
    newReader: () => new RedisTopologyReader(readsReplicas),
    newTags: (parts) => new TagTracker(parts),
    newNode: (server, options, host, place) =>
      new RedisClusterDriver(server, options, host, { name, readsReplicas, place }),
    isRefusedForNow: (error) => error instanceof ReplyFailure && refusedForNow.has(error.replyCode),
  };
}
