/**
 * Builds the topology of a Redis or Valkey cluster from the replies to CLUSTER SLOTS and CLUSTER NODES.
 *
 * These topologies have no version number. Instead, each primary has a config epoch. If several primaries claim a slot,
 * the one with the highest epoch owns it. A node is therefore out of date if it reports a slot owner with a lower epoch
 * than the owner that the client already knows. If the user is not allowed to run CLUSTER NODES, all epochs are 0, and
 * the client uses the most recently read topology.
 *
 * A node is identified by its address, as in MOVED and ASK replies. A shard is identified by its first slot.
 */

import { SLOT_COUNT } from '../../../../base/index.js';
import type { Reply } from '../../../../resp/index.js';
import { lifeOf } from '../../../../topology/index.js';
import { type SlotNode, slotRanges } from '../../../drivers/redis/cluster-slots.js';
import { nodeLines } from '../../../drivers/redis/node-lines.js';
import type { NamedNode } from '../cluster-kind.js';
import {
  type ClusterTopology,
  type RoutedNode,
  type RoutedShard,
  serverName,
} from '../cluster-routes.pure.js';

export interface RedisTopologyOptions {
  /** True if replicas may serve reads. */
  readonly readsReplicas: boolean;
}

/**
 * `host` is the host of the node that sent the replies.
 *
 * @throws {ClientError} If the reply to CLUSTER SLOTS is invalid.
 */
export function redisTopology(
  slots: Reply<string>,
  nodesText: string,
  host: string,
  version: number,
  { readsReplicas }: RedisTopologyOptions,
): ClusterTopology {
  const epochs = new Map(nodeLines(nodesText).map(({ id, epoch }) => [id, epoch]));
  const nodes = new Map<string, RoutedNode>();
  const shards = new Map<string, RoutedShard>();
  const owned = slotRanges(slots, host).map(({ first, last, copies }) => {
    const [primary, ...others] = copies.map((copy) => copy && routedNodeOf(copy));
    const replicas = others.filter((node) => node !== undefined).sort(byName);
    for (const node of [primary, ...replicas]) if (node !== undefined) nodes.set(node.node, node);
    const epoch = epochs.get(primary?.incarnation ?? '') ?? 0;
    const owner = primary?.node ?? `slot ${first}`;
    const shard = shards.get(owner) ?? {
      id: first,
      epoch,
      primary: primary && lifeOf(primary),
      replicas: replicas.map((node) => ({ ...lifeOf(node), isInSync: readsReplicas })),
    };
    shards.set(owner, shard);
    return { first, last, shard: shard.id };
  });
  const all = [...nodes.values()].sort(byName);
  return { clusterId: '', version, nodes: all, shards: [...shards.values()], slots: owned };
}

/**
 * Returns true if the owner of any slot has a lower epoch in `topology` than in `known`. A known owner does not count if
 * it is gone and another node has its address, because the epoch of an empty node starts at 0.
 */
export function isOutdated(topology: ClusterTopology, known: ClusterTopology): boolean {
  const epochs = epochsBySlot(topology);
  const ids = new Set(topology.nodes.map(({ incarnation }) => incarnation));
  const addresses = new Set(topology.nodes.map(({ node }) => node));
  const shards = known.shards.filter(
    ({ primary }) => primary === undefined || ids.has(primary.incarnation) || !addresses.has(primary.node),
  );
  return epochsBySlot({ ...known, shards }).some((epoch, slot) => epochs[slot] < epoch);
}

/**
 * Returns true if the two topologies have no node id in common. A Redis Cluster has no id of its own, but node ids are
 * random, so different clusters never share one.
 */
export function isOtherCluster(topology: ClusterTopology, known: ClusterTopology): boolean {
  const ids = new Set(known.nodes.map(({ incarnation }) => incarnation));
  return !topology.nodes.some(({ incarnation }) => ids.has(incarnation));
}

/**
 * Returns the id of the node that has sent a reply to CLUSTER NODES. It is followed by the ids of the other working nodes
 * at the same address, because a proxy may serve several shards on one port.
 */
export function ownIds(nodesText: string): string[] {
  const lines = nodeLines(nodesText);
  const own = lines.find(({ isOwn }) => isOwn);
  if (own === undefined) return [];
  const others = lines.filter(
    (line) =>
      line !== own && line.address === own.address && line.isConnected && !/\bfail\b/.test(line.flags),
  );
  return [own, ...others].map(({ id }) => id);
}

/**
 * Returns the primaries in a reply to CLUSTER NODES that may hold keys. These are the primaries that own slots, and those
 * to which a slot is migrating. CLUSTER SLOTS does not list a new primary until its first slot has arrived completely.
 */
export function primariesWithKeys(nodesText: string): NamedNode[] {
  const lines = nodeLines(nodesText);
  const targets = new Set(lines.flatMap(({ migrations }) => migrations.map(({ target }) => target)));
  return lines.flatMap(({ id, address, isPrimary, ranges, migrations }) => {
    const hasKeys = ranges.length > 0 || migrations.length > 0 || targets.has(id);
    const [, host, port] = /^([^@]+):(\d+)(?:@|$)/.exec(address) ?? [];
    return isPrimary && hasKeys && host !== undefined ? [{ id, host, port: Number(port) }] : [];
  });
}

function epochsBySlot({ shards, slots }: ClusterTopology): Float64Array {
  const epochs = new Float64Array(SLOT_COUNT);
  const ofShard = new Map(shards.map(({ id, epoch }) => [id, epoch]));
  for (const { first, last, shard } of slots) epochs.fill(ofShard.get(shard) ?? 0, first, last + 1);
  return epochs;
}

function routedNodeOf({ id, host, port }: SlotNode): RoutedNode {
  return { node: serverName(host, port), incarnation: id, host, port, holdsData: true };
}

function byName(a: { readonly node: string }, b: { readonly node: string }): number {
  return a.node < b.node ? -1 : a.node > b.node ? 1 : 0;
}
