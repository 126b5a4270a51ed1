/** Scene `partition`: a primary is cut off from all others, with a client on each side. */

import { CUT_MS } from './cluster-run.js';
import type { ClusterScene } from './cluster-show.js';

export const partition: ClusterScene = {
  title: 'A network partition',
  story: `The cluster has three shards with one replica each, and every node has its own network
namespace. One primary and one client are cut off from the other five nodes and the other
client. Both clients keep writing, deleting and reading. After ${CUT_MS / 1000} s the network is repaired,
and the scene checks whether all acknowledged writes and deletes have survived.`,
  fault: 'cut',
};
