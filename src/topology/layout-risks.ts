/** Finds the ways in which a topology tolerates fewer failures than it could. The doctor and the metrics both use this. */
import type { NodeId, Topology, TopologyNode } from './topology.js';

export const layoutRiskKinds = [
  'no-replicas',
  'even-voters',
  'single-voter',
  'single-host',
  'voters-together',
  'copies-together',
] as const;

/** Nodes that fail together, because they have the same host or zone. */
export interface SharedPlace {
  readonly place: 'host' | 'zone';
  /** The name of the host or zone. */
  readonly name: string;
  readonly count: number;
}

export type LayoutRisk =
  | { readonly kind: 'even-voters' | 'single-voter' | 'single-host' }
  | { readonly kind: 'no-replicas'; readonly shard: number }
  | ({ readonly kind: 'voters-together' } & SharedPlace)
  | ({ readonly kind: 'copies-together'; readonly shard: number } & SharedPlace);

export function layoutRisks({ nodes, voters, shards, slots, replicasPerShard }: Topology): LayoutRisk[] {
  const risks: LayoutRisk[] = [];
  const byId = new Map(nodes.map((node) => [node.node, node]));
  const placesOf = (ids: readonly (NodeId | undefined)[]): SharedPlace[] =>
    fullestPlaces(ids.flatMap((id) => (id && byId.get(id)) || []));
  // A shard without slots has no keys to lose.
  const serving = new Set(slots.map(({ shard }) => shard));
  if (replicasPerShard === 0)
    for (const { id } of shards) if (serving.has(id)) risks.push({ kind: 'no-replicas', shard: id });
  if (voters.length % 2 === 0) risks.push({ kind: 'even-voters' });
  if (voters.length === 1 && nodes.length > 1) risks.push({ kind: 'single-voter' });
  // If all nodes are on one host, that is reported once instead of once per shard.
  if (nodes.length > 1 && nodes.every(({ host }) => host === nodes[0].host))
    return [...risks, { kind: 'single-host' }];
  for (const shared of placesOf(voters))
    if (voters.length > 1 && 2 * shared.count > voters.length)
      risks.push({ kind: 'voters-together', ...shared });
  for (const { id, primary, replicas } of shards) {
    const shared = placesOf([primary, ...replicas].map((copy) => copy?.node)).find(({ count }) => count > 1);
    if (shared !== undefined) risks.push({ kind: 'copies-together', shard: id, ...shared });
  }
  return risks;
}

/** Returns the host that has most of these nodes, and also the zone if any of them has one. */
function fullestPlaces(nodes: readonly TopologyNode[]): SharedPlace[] {
  return (['host', 'zone'] as const).flatMap((place) => {
    const counts = new Map<string, number>();
    for (const { [place]: name } of nodes) if (name !== '') counts.set(name, (counts.get(name) ?? 0) + 1);
    const [most] = [...counts].sort((a, b) => b[1] - a[1]);
    return most === undefined ? [] : [{ place, name: most[0], count: most[1] }];
  });
}
