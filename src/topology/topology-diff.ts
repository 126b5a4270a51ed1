/**
 * The difference between two topologies, to publish new versions. It fits one base only: two leaders may each have made
 * a version 8, one of which was never committed, so the base is identified by version and hash. Nodes with another base
 * ask for the whole topology.
 */
import { aNumber, aString, fields, isEqualData, list, optional, readData } from './data-schema.js';
import { type Refusal, refusal } from './refusal.js';
import { slotOwners, slotRanges } from './slots.js';
import type { NodeId, Shard, SlotRange, Topology, TopologyNode } from './topology.js';
import { topologyHash } from './topology-hash.js';
import { leaseSchema, nodeSchema, shardSchema, slotsSchema, votersSchema } from './topology-schema.js';
import { MAX_SHARDS, MAX_TOPOLOGY_NODES, topologyProblems } from './topology-validation.js';

export interface TopologyName {
  readonly version: number;
  readonly hash: string;
}

/** Parts that are sent as a whole. */
const wholeParts = [
  'clusterId',
  'lease',
  'maxUnreplicatedMs',
  'replicasPerShard',
  'voters',
  'previousVoters',
  'voterVersion',
] as const;
type WholeParts = Pick<Topology, (typeof wholeParts)[number]>;
/** Undefined parts are unchanged. */
type ChangedParts = { readonly [P in keyof WholeParts]: WholeParts[P] | undefined };

export interface TopologyDiff extends ChangedParts {
  readonly from: TopologyName;
  readonly to: TopologyName;
  /** New or changed ones, and the ids of removed ones. */
  readonly nodes: readonly TopologyNode[];
  readonly goneNodes: readonly NodeId[];
  readonly shards: readonly Shard[];
  readonly goneShards: readonly number[];
  /** Slots with a new owner, in order. */
  readonly slots: readonly SlotRange[];
}

const nameSchema = fields<TopologyName>({ version: aNumber, hash: aString });

const diffSchema = fields<TopologyDiff>({
  from: nameSchema,
  to: nameSchema,
  clusterId: optional(aString),
  lease: optional(leaseSchema),
  maxUnreplicatedMs: optional(aNumber),
  replicasPerShard: optional(aNumber),
  voters: optional(votersSchema),
  previousVoters: optional(votersSchema),
  voterVersion: optional(aNumber),
  nodes: list(nodeSchema, MAX_TOPOLOGY_NODES),
  goneNodes: list(aString, MAX_TOPOLOGY_NODES),
  shards: list(shardSchema, MAX_SHARDS),
  goneShards: list(aNumber, MAX_SHARDS),
  slots: slotsSchema,
});

export function diffTopologies(from: Topology, to: Topology): TopologyDiff {
  const changed = wholeParts.map((part) => [part, isEqualData(from[part], to[part]) ? undefined : to[part]]);
  const nodes = listDiff(from.nodes, to.nodes, ({ node }) => node);
  const shards = listDiff(from.shards, to.shards, ({ id }) => id);
  return {
    from: topologyName(from),
    to: topologyName(to),
    ...(Object.fromEntries(changed) as ChangedParts),
    nodes: nodes.put,
    goneNodes: nodes.gone,
    shards: shards.put,
    goneShards: shards.gone,
    slots: slotDiff(from.slots, to.slots),
  };
}

/** Returns the new topology, or why it fails: another base, or damaged data. */
export function applyDiff(base: Topology, diff: TopologyDiff): Topology | Refusal {
  const { version, hash } = topologyName(base);
  if (diff.from.version !== version || diff.from.hash !== hash)
    return refusal([
      `the diff is for ${diff.from.version} (${diff.from.hash}), not for ${version} (${hash})`,
    ]);
  const next: Topology = {
    // For its order of fields: equal topologies are equal texts.
    ...base,
    ...(Object.fromEntries(wholeParts.map((part) => [part, diff[part] ?? base[part]])) as WholeParts),
    version: diff.to.version,
    nodes: patched(base.nodes, diff.nodes, diff.goneNodes, ({ node }) => node),
    shards: patched(base.shards, diff.shards, diff.goneShards, ({ id }) => id),
    slots: patchedSlots(base.slots, diff.slots),
  };
  const problems = topologyProblems(next);
  if (problems.length > 0) return refusal(problems);
  const found = topologyHash(next);
  if (found === diff.to.hash) return next;
  return refusal([`the diff is damaged: it leads to ${found} instead of ${diff.to.hash}`]);
}

/** Validates a diff from another node. Whether it fits is checked by `applyDiff`. */
export function readDiff(value: unknown): TopologyDiff | Refusal {
  return readData(diffSchema, value, 'diff');
}

export function topologyName(topology: Topology): TopologyName {
  return { version: topology.version, hash: topologyHash(topology) };
}

interface ListDiff<T, Id> {
  readonly put: readonly T[];
  readonly gone: readonly Id[];
}

function listDiff<T, Id>(from: readonly T[], to: readonly T[], idOf: (item: T) => Id): ListDiff<T, Id> {
  const before = new Map(from.map((item) => [idOf(item), item]));
  const after = new Set(to.map(idOf));
  return {
    put: to.filter((item) => !isEqualData(before.get(idOf(item)), item)),
    gone: from.map(idOf).filter((id) => !after.has(id)),
  };
}

function patched<T, Id extends string | number>(
  base: readonly T[],
  put: readonly T[],
  gone: readonly Id[],
  idOf: (item: T) => Id,
): readonly T[] {
  if (put.length === 0 && gone.length === 0) return base;
  const items = new Map(base.map((item) => [idOf(item), item]));
  for (const id of gone) items.delete(id);
  for (const item of put) items.set(idOf(item), item);
  return [...items.values()].sort((a, b) => (idOf(a) < idOf(b) ? -1 : 1));
}

function slotDiff(from: readonly SlotRange[], to: readonly SlotRange[]): SlotRange[] {
  if (from === to) return [];
  const before = slotOwners(from);
  const changed: SlotRange[] = [];
  for (const { first, last, shard } of to) {
    for (let slot = first; slot <= last; slot++) {
      if (before[slot] === shard) continue;
      const start = slot;
      while (slot < last && before[slot + 1] !== shard) slot++;
      changed.push({ first: start, last: slot, shard });
    }
  }
  return changed;
}

function patchedSlots(base: readonly SlotRange[], changed: readonly SlotRange[]): readonly SlotRange[] {
  if (changed.length === 0) return base;
  const owners = slotOwners(base);
  for (const { first, last, shard } of changed) owners.fill(shard, first, last + 1);
  return slotRanges(owners);
}
