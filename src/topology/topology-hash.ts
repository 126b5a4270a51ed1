/**
 * A hash of 16 hexadecimal digits that identifies a topology. Hashes of its nodes, shards and slots are cached per
 * object, and successive versions share most of them: the next version takes under 1 ms instead of 15 ms for 1,000
 * nodes. It detects mistakes, not deliberate collisions.
 */
import { assert } from '../base/index.js';
import { crc32, hex32 } from './checksummed-text.js';
import { readData, type Schema } from './data-schema.js';
import { murmur3Text } from './murmur3.js';
import { isRefusal } from './refusal.js';
import type { Topology } from './topology.js';
import { nodeSchema, shardSchema, slotsSchema } from './topology-schema.js';

/** The hashes of topologies and their parts, which are immutable. */
const hashes = new WeakMap<object, string>();

export function topologyHash(topology: Topology): string {
  return remembered(topology, () => {
    const { nodes, shards, slots, lease, ...rest } = topology;
    const once = [
      rest.clusterId,
      rest.version,
      [lease.leaseMs, lease.driftPermille, lease.slackMs],
      rest.maxUnreplicatedMs,
      rest.voters,
      rest.previousVoters,
      rest.voterVersion,
    ];
    const parts = [
      nodes.map((node) => partHash(node, nodeSchema)),
      shards.map((shard) => partHash(shard, shardSchema)),
      partHash(slots, slotsSchema),
    ];
    return JSON.stringify([...once, ...parts]);
  });
}

function partHash<T extends object>(part: T, schema: Schema<T>): string {
  return remembered(part, () => {
    const inOrder = readData(schema, part, 'topology');
    assert(!isRefusal(inOrder), 'a part of a topology has its schema');
    return JSON.stringify(inOrder);
  });
}

function remembered(part: object, textOf: () => string): string {
  const known = hashes.get(part);
  if (known !== undefined) return known;
  const text = textOf();
  const hash = hex32(murmur3Text(text, 0, text.length)) + hex32(crc32(text));
  hashes.set(part, hash);
  return hash;
}
