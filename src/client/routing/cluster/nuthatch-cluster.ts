/** Topologies of a Nuthatch cluster have versions, so a node is first asked for its version. */
import { type Reply, ReplyMap } from '../../../resp/index.js';
import { decodeTopology, isRefusal, type Topology } from '../../../topology/index.js';
import { replyText } from '../../connection/reply-text.js';
import { NuthatchDriver } from '../../drivers/nuthatch/nuthatch-driver.js';
import { isRefusedForNow } from '../../drivers/nuthatch/retry-refused.js';
import { ClientError } from '../../errors.js';
import type { ClusterKind, TopologyReader } from './cluster-kind.js';
import { ANSWER } from './topology-watch.js';

export const nuthatchCluster: ClusterKind = {
  name: 'nuthatch',
  movesKeys: false,
  newReader: () => reader,
  newNode: (server, options, host, { topologyChanged, hotKeysChanged }) =>
    new NuthatchDriver(server, options, host, { isOfCluster: true, topologyChanged, hotKeysChanged }),
  isRefusedForNow,
};

const reader: TopologyReader = {
  async read({ caller }, known, expectsNewer) {
    if (!expectsNewer) {
      const version = versionOf(await caller.call(['CLUSTER', 'INFO'], ANSWER));
      if (version === undefined) return undefined;
      if (version === known?.version) return known;
    }
    const topology = topologyOf(await caller.call(['CLUSTER', 'TOPOLOGY'], ANSWER));
    if (topology !== undefined) return topology;
    const message =
      'the node has not heard of a cluster that it belongs to yet: begin one with nuthatch cluster init';
    throw new ClientError('NOT_CONNECTED', message);
  },
};

function versionOf(reply: Reply<string>): number | undefined {
  const version = /^cluster_topology_version:(\d+)/m.exec(replyText(reply))?.[1];
  return version === undefined ? undefined : Number(version);
}

/** Undefined if the node knows none. Throws a ClientError. */
function topologyOf(reply: Reply<string>): Topology | undefined {
  if (!(reply instanceof ReplyMap)) return undefined;
  const { items } = reply;
  const at = items.findIndex((item, i) => i % 2 === 0 && item === 'topology');
  const topology = decodeTopology(String(items[at + 1]));
  if (!isRefusal(topology)) return topology;
  throw new ClientError('PROTOCOL', `the topology of the cluster cannot be read: ${topology.refused}`);
}
