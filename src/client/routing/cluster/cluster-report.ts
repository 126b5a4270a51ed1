import { textSlot } from '../../../base/index.js';
import { addressOf } from '../../drivers/driver-connection.js';
import type { ClusterStats, KeyPlace } from '../../drivers/engine.js';
import type { ClusterRoutes } from './cluster-routes.pure.js';

type Counts = Pick<ClusterStats, 'changes' | 'redirections' | 'unleasedHits' | 'largestStaleMs'>;

export function clusterStats(routes: ClusterRoutes, counts: Counts): ClusterStats | undefined {
  const { topology } = routes;
  if (topology === undefined) return undefined;
  const nodes = [...routes.nodes];
  return {
    clusterId: topology.clusterId,
    version: topology.version,
    shards: topology.shards.length,
    nodes: nodes.map(addressOf),
    away: nodes.filter(({ number }) => routes.isAway(number)).map(addressOf),
    ...counts,
  };
}

export function keyPlace(routes: ClusterRoutes, key: string): KeyPlace | undefined {
  const slot = textSlot(key);
  const route = routes.shardOf(slot);
  if (route === undefined) return undefined;
  const { shard, primary } = route;
  const addressAt = (number: number): string => addressOf(routes.node(number) ?? {});
  return {
    slot,
    shard: shard.id,
    epoch: shard.epoch,
    primary: primary === undefined ? undefined : addressAt(primary),
    readers: routes.readersOf(slot, 0).map(addressAt),
  };
}
