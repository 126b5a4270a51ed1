/** The behavior that is specific to Redis Cluster (6.2 or later) and to Valkey clusters. */
import { TagTracker } from '../../../drivers/redis/tags/tag-invalidation.js';
import { ReplyFailure } from '../../../errors/errors.js';
import type { ClusterKind } from '../cluster-kind.js';
import type { ReadsFrom } from '../cluster-routes.pure.js';
import { RedisClusterMember } from './redis-cluster-member.js';
import { ownIds } from './redis-topology.js';
import { RedisTopologyReader } from './redis-topology-reader.js';

/**
 * These errors are temporary, and mean that the command was not executed. For MOVED and ASK, the client first follows
 * the redirection, and retries only if the nodes keep disagreeing about the slot's owner. Other temporary errors, such
 * as OOM, are handled as on a standalone server.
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

/** `name` is 'redis' or 'valkey', and appears in error messages. */
export function redisClusterKind(name: string, reads: ReadsFrom): ClusterKind {
  const readsReplicas = reads !== 'primary';
  return {
    name,
    movesKeys: true,
    // CLUSTER MYID is not among the commands that a user must be allowed to run.
    identity: { command: ['CLUSTER', 'NODES'], idsIn: ownIds, idOf: ({ incarnation }) => incarnation },
    createTopologyReader: () => new RedisTopologyReader({ readsReplicas }),
    createTagTracker: (parts) => new TagTracker(parts),
    connect: (server, options, listener, cluster) =>
      new RedisClusterMember(server, options, listener, { name, readsReplicas, cluster }),
    isRefusedForNow: (error) => error instanceof ReplyFailure && refusedForNow.has(error.replyCode),
  };
}
