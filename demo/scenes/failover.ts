/** Scene `failover`: a primary is killed while clients write, delete and read. */
import type { ClusterScene } from './cluster-show.js';

export const failover: ClusterScene = {
  title: 'A primary is killed',
  story: `Three shards with a replica each, with default options. Two clients write, delete and
read all the time, and retry refused commands. The primary of a shard is killed
(SIGKILL), and restarted when its replica accepts writes. At the end, all acknowledged
writes and deletes are checked.`,
  fault: 'kill',
};
