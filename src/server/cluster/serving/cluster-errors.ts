/** Errors of a cluster node that does not execute a command. */
import type { TopologyNode } from '../../../topology/index.js';

const MOVED = 'MOVED ';

export const clusterErrors = {
  keyOfOtherShard: 'ERR Script attempted to access a non local key in a cluster node',
  crossSlot: "CROSSSLOT Keys in request don't hash to the same slot",
  notServed: 'CLUSTERDOWN Hash slot not served',
  noTopology: 'CLUSTERDOWN this node does not know its cluster yet: try again',
  noShard: 'CLUSTERDOWN this node holds no shard at present: try another one',
  noLease:
    'CLUSTERDOWN this node has lost its write lease, so nothing was written: try again, a node with a lease soon takes over',
  silentReplicas:
    'CLUSTERDOWN the replicas of this shard do not answer, or it is being handed over, so nothing was written: try again',
  /** For writes that only fill the cache: clients should not retry, but use the value they have. */
  fillRefused:
    'CUTOFF this node may not write at present, so nothing was stored: use the value that you have, for a second at most',
  stale: 'CLUSTERDOWN data on this node may be older than max-stale allows: try again',
  /** An incomplete copy is never served, however stale reads may be. Also sent before a replica shuts down. */
  incompleteCopy: 'CLUSTERDOWN this node has an incomplete copy of its shard, or is shutting down: try again',
  scanDuringMove: 'CLUSTERDOWN slots are moving to or from this node, so a scan could miss keys: try again',
  readOnlyReplica: "READONLY You can't write against a read only replica.",
  roleChanged: 'UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)',
} as const;

/** For a slot of another shard: names its primary. */
export function movedError(slot: number, { host, port }: TopologyNode): string {
  return `${MOVED}${slot} ${host}:${port}`;
}

/** Returns the slot of a MOVED error, or undefined for any other error. */
export function movedSlot(error: string): number | undefined {
  return error.startsWith(MOVED) ? Number.parseInt(error.slice(MOVED.length), 10) : undefined;
}

/** Errors that end soon: this node learns the topology or gets its lease, or another node takes the shard. */
export const temporaryRefusals: ReadonlySet<string> = new Set([
  clusterErrors.noTopology,
  clusterErrors.noLease,
  clusterErrors.silentReplicas,
]);

export function tagInScriptError(command: string, shards: number): string {
  return `ERR A script cannot run ${command.toUpperCase()} in a cluster of ${shards} shards, because it would reach only one of them. Use deleteByTag or expireByTag, or send the command to every primary.`;
}
