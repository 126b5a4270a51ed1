/**
 * What differs between kinds of clusters. ClusterRouter does the rest.
 *
 *   Nuthatch         nuthatch-cluster.ts      topologies have versions; replicas say how old their answers may be
 *   Redis, Valkey    routing/cluster/redis/redis-cluster.ts   the newer of two maps is found by config epochs; keys move one by one
 */

import type { CommandSender } from '../../drivers/command-sender.js';
import type { DriverServer } from '../../drivers/driver-connection.js';
import type { Engine, EngineListener, EngineOptions } from '../../drivers/engine.js';
import type { TagKeys } from '../../drivers/redis/tags/tag-keys.js';
import type { TagTracker, TagTrackerParts } from '../../drivers/redis/tags/tag-tracker.js';
import type { ClusterTopology } from './cluster-routes.pure.js';

export interface ClusterKind {
  /** For messages. */
  readonly name: string;
  /**
   * False: a lease can only end at the node that granted it. True: everything about a key, its leases too, moves with
   * the key, one key after another, and redirections may name nodes that are in no topology yet.
   */
  readonly movesKeys: boolean;
  newReader(): TopologyReader;
  /** Undefined: each shard has the tags of its values. */
  newTags?(parts: TagTrackerParts): TagTracker;
  newNode(
    server: DriverServer,
    options: EngineOptions,
    host: EngineListener,
    place: NodePlace,
  ): ClusterDriver;
  /** The command was certainly not executed, and may succeed soon. */
  isRefusedForNow(error: unknown): boolean;
}

/** A node that can be asked for the topology. */
export interface AskedNode {
  /** Undefined: one of the addresses that the application has given. */
  readonly number: number | undefined;
  readonly host: string;
  readonly caller: CommandSender;
}

export interface TopologyReader {
  /**
   * Resolves to the node's topology, to `known` if that is the same, or to undefined if the node has no newer one.
   * Rejects with a ClientError if it has none at all. `expectsNewer`: it probably has a newer one. `acceptsAny`: no node
   * has confirmed `known` for so long that even the topology of another cluster may replace it.
   */
  read(
    node: AskedNode,
    known: ClusterTopology | undefined,
    expectsNewer: boolean,
    acceptsAny: boolean,
  ): Promise<ClusterTopology | undefined>;
}

/** What the engine of a node has to know of the cluster. */
export interface NodePlace {
  /** See `ClusterKind.newTags`. */
  readonly tags: TagTracker | undefined;
  /** As the topology says. */
  readonly isReplica: () => boolean;
  /** The node has reported a newer topology. */
  readonly topologyChanged: (version: number) => void;
  /** `keys`: the hot keys of the node, which may be read from all copies of their shard. */
  readonly hotKeysChanged: (keys: readonly string[]) => void;
  /** The node's slots in the topology, such as "0-5460 5462-5462". */
  readonly slots: () => string;
  /** Keys move at the moment, so a search for keys may have missed some. */
  readonly keysMove: () => void;
  /** Deletes a key, wherever it is now. */
  readonly remove: (key: Uint8Array, deadlineMs: number) => Promise<boolean>;
}

export interface ClusterDriver extends Engine {
  /** Undefined while the node is not connected. */
  readonly caller: CommandSender | undefined;
  /** For the tags whose keys it has. */
  readonly tagKeys?: TagKeys;
  /** See `Connection.hurry`. */
  hurry(): void;
  /**
   * An ASK redirection has named this node: commands for the slot need an ASKING, until the next topology (`slot` is
   * undefined).
   */
  imports?(slot: number | undefined): void;
  /** Keys by token, of leases that the successor of this node may still have. */
  takeFills?(): ReadonlyMap<string, string>;
  /** `remove` for a key that may not be UTF-8. */
  removeBytes?(key: Uint8Array, deadlineMs: number): Promise<boolean>;
}
