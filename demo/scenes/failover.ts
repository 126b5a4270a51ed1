/** Scene `failover`: a primary is killed while clients write, delete and read. */
import type { ClusterScene } from './cluster-show.js';

export const failover: ClusterScene = {
  title: 'A primary is killed',
  story: `The cluster has three shards with one replica each. Two clients keep writing, deleting and
reading, and retry commands that are refused. The primary of one shard is killed (SIGKILL),
and is restarted once its replica accepts writes. At the end, the scene checks whether all
acknowledged writes and deletes have survived.`,
  fault: 'kill',
};
