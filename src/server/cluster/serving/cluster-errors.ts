/**
 * The errors with which a cluster node refuses a command. All but MOVED are constants, and are compared by identity.
 */
import type { TopologyNode } from '../../../topology/index.js';

export interface ClusterError {
  /** The error reply. It is only sent, and never examined. */
  readonly text: string;
  /** True if the error ends soon, because this node gets the topology or its write lease, or another node takes over. */
  readonly isTemporary?: boolean;
  /** The slot of a MOVED error. */
  readonly movedSlot?: number;
}

export const clusterErrors = {
  keyOfOtherShard: { text: 'ERR Script attempted to access a non local key in a cluster node' },
  crossSlot: { text: "CROSSSLOT Keys in request don't hash to the same slot" },
  notServed: { text: 'CLUSTERDOWN Hash slot not served' },
  noTopology: { text: 'CLUSTERDOWN this node does not know its cluster yet: try again', isTemporary: true },
  noShard: { text: 'CLUSTERDOWN this node holds no shard at present: try another one' },
  noLease: {
    text: 'CLUSTERDOWN this node has lost its write lease, so nothing was written: try again, a node with a lease soon takes over',
    isTemporary: true,
  },
  silentReplicas: {
    text: 'CLUSTERDOWN the replicas of this shard do not answer, or it is being handed over, so nothing was written: try again',
    isTemporary: true,
  },
  /** Refuses a write that only fills the cache. The client should not retry it, but use the value that it has loaded. */
  fillRefused: {
    text: 'CUTOFF this node may not write at present, so nothing was stored: use the value that you have, for a second at most',
  },
  stale: { text: 'CLUSTERDOWN data on this node may be older than max-stale allows: try again' },
  /** An incomplete copy is never served, however stale reads may be. A replica also sends this before it shuts down. */
  incompleteCopy: {
    text: 'CLUSTERDOWN this node has an incomplete copy of its shard, or is shutting down: try again',
  },
  scanDuringMove: {
    text: 'CLUSTERDOWN slots are moving to or from this node, so a scan could miss keys: try again',
  },
  tagAfterMove: {
    text: 'UNCERTAIN values with this tag may just have moved to a new shard: list the primaries again, and repeat the command on all of them',
  },
  readOnlyReplica: { text: "READONLY You can't write against a read only replica." },
  roleChanged: {
    text: 'UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)',
  },
} as const satisfies Record<string, ClusterError>;

/** Redirects the client to the primary of the shard that has the slot. */
export function movedError(slot: number, { host, port }: TopologyNode): ClusterError {
  return { text: `MOVED ${slot} ${host}:${port}`, movedSlot: slot };
}

export function tagInScriptError(command: string, shards: number): string {
  return `ERR A script cannot run ${command.toUpperCase()} in a cluster of ${shards} shards, because it would reach only one of them. Use deleteByTag or expireByTag, or send the command to every primary.`;
}
