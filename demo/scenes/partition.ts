/** Scene `partition`: a primary is cut off from all others, with a client on each side. */

import { CUT_MS } from './cluster-run.js';
import type { ClusterScene } from './cluster-show.js';

export const partition: ClusterScene = {
  title: 'The network is cut in two',
  story: `Three shards with a replica each, every node in its own network namespace. The primary
of a shard and one client are cut off from the other five nodes and the other client.
Both clients continue to write, delete and read. After ${CUT_MS / 1000} s the network is repaired, and
all acknowledged writes and deletes are checked.`,
  fault: 'cut',
};
