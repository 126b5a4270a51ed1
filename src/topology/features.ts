/**
 * The features of the cluster protocol that a node understands. The cluster uses a feature only if the nodes concerned
 * have it, so that nodes of different releases can work together during a rolling upgrade.
 *
 * Nodes refuse unknown fields in the topology and in messages. A node therefore announces its features in its
 * incarnation, which ends with its feature level:
 *
 *   7-9f3a01c2      level 0, which has no digits of its own: 2c77fa8 and b02eca97
 *   7-9f3a01c201    level 1: c261b748 and c5907260, which send the same messages to other nodes
 *   7-9f3a01c202    level 2
 *
 * A node cannot change its release without getting a new incarnation, so the announcement is never out of date. To add
 * a feature, list it with the next level.
 */
import type { Incarnation, NodeLife, Replica, Shard, Topology, TopologyNode } from './topology.js';

/** The level from which nodes have each feature. */
const featureLevels = Object.freeze({
  /** The node takes part in moving slots between shards. */
  'slot-moves': 1,
  /** The node understands a supervisor's notice that another node has exited. */
  'exit-notices': 1,
  /** The node gives way to a recovery of its cluster. See recovery.ts. */
  recovery: 2,
  /** The node can store and replicate hashes, sets and sorted sets. */
  collections: 2,
});

export type Feature = keyof typeof featureLevels;

/** A node forms a cluster with the nodes of this release, so every older cluster is upgraded to it first. */
export const PREVIOUS_RELEASE = 'c5907260';
const PREVIOUS_LEVEL = 1;
const OWN_LEVEL = Math.max(...Object.values(featureLevels));
const RANDOM_DIGITS = 8;
const LEVEL_DIGITS = 2;

/**
 * Returns the incarnation of a node of this release.
 *
 * @param starts How often the node has been started, including this time.
 * @param random An unsigned 32-bit number, which tells apart two processes that start from copies of one directory.
 */
export function newIncarnation(starts: number, random: number): Incarnation {
  const hex = (value: number, digits: number) => value.toString(16).padStart(digits, '0');
  return `${starts}-${hex(random, RANDOM_DIGITS)}${hex(OWN_LEVEL, LEVEL_DIGITS)}`;
}

/** Returns true if the node lacks a feature of the previous release. Nodes ignore all messages of such a node. */
export function isTooOld(life: NodeLife): boolean {
  return levelOf(life) < PREVIOUS_LEVEL;
}

/** Returns the features of a node, as far as this release knows them. */
export function featuresOf(life: NodeLife): Feature[] {
  return (Object.keys(featureLevels) as Feature[]).filter((feature) => hasFeature(life, feature));
}

/** Returns the members that lack the feature. A member that is down counts, since it may come back as it was. */
export function nodesWithout({ nodes }: Topology, feature: Feature): TopologyNode[] {
  return nodes.filter((node) => !hasFeature(node, feature));
}

/**
 * Returns true if `sender` may have collections, which `receiver` would refuse. The topology does not say whether a shard
 * has any, so only an attempt to copy its keys can tell.
 */
export function mayRefuseKeys(receiver: NodeLife, sender: NodeLife | undefined): boolean {
  return sender !== undefined && hasFeature(sender, 'collections') && !hasFeature(receiver, 'collections');
}

/** Returns the replicas that are out of sync, and that will stay so if their shard has collections. */
export function doubtfulReplicas({ primary, replicas }: Shard): Replica[] {
  return replicas.filter((replica) => !replica.isInSync && mayRefuseKeys(replica, primary));
}

export function hasFeature(life: NodeLife, feature: Feature): boolean {
  return levelOf(life) >= featureLevels[feature];
}

function levelOf({ incarnation }: NodeLife): number {
  const levelAt = incarnation.indexOf('-') + 1 + RANDOM_DIGITS;
  return Number.parseInt(`0${incarnation.slice(levelAt, levelAt + LEVEL_DIGITS)}`, 16);
}
