/**
 * The features of the cluster protocol that a node understands. The cluster uses a feature only if the nodes concerned
 * have it, so that nodes of different releases can work together during a rolling upgrade.
 *
 * Released nodes refuse unknown fields in the topology and in messages. A node therefore announces its features in its
 * incarnation, which ends with its feature level:
 *
 *   7-9f3a01c2      level 0: the 8 random digits are followed by nothing
 *   7-9f3a01c201    level 1
 *
 * A node cannot change its release without getting a new incarnation, so the announcement is never out of date. To add
 * a feature, list it with the next level.
 */
import type { Incarnation, NodeLife, Topology, TopologyNode } from './topology.js';

/** The level from which nodes have each feature. */
const featureLevels = Object.freeze({
  /** The node takes part in moving slots between shards. */
  'slot-moves': 1,
  /** The node understands a supervisor's notice that another node has exited. */
  'exit-notices': 1,
  /** The node gives way to a recovery of its cluster. See recovery.ts. */
  recovery: 2,
});

export type Feature = keyof typeof featureLevels;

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

export function hasFeature({ incarnation }: NodeLife, feature: Feature): boolean {
  const levelAt = incarnation.indexOf('-') + 1 + RANDOM_DIGITS;
  const level = Number.parseInt(`0${incarnation.slice(levelAt, levelAt + LEVEL_DIGITS)}`, 16);
  return level >= featureLevels[feature];
}

/** Returns the features of a node, as far as this release knows them. */
export function featuresOf(life: NodeLife): Feature[] {
  return (Object.keys(featureLevels) as Feature[]).filter((feature) => hasFeature(life, feature));
}

/** Returns the members that lack the feature. A member that is down counts, since it may come back as it was. */
export function nodesWithout({ nodes }: Topology, feature: Feature): TopologyNode[] {
  return nodes.filter((node) => !hasFeature(node, feature));
}
