/** Words the doctor's findings about the placement of copies and voters. */
import { mostShards } from '../../cluster/index.js';
import type { LayoutRisk, Topology, TopologyNode } from '../../topology/index.js';
import { addressOf, counted } from '../text/wording.js';
import type { NodeReport } from '../view/cluster-view.js';
import { CREATE_AGAIN } from './remedies.js';

export function layoutSentences(
  risk: LayoutRisk,
  topology: Topology,
  reports: readonly NodeReport[],
): [what: string, remedy: string] {
  const { nodes, voters } = topology;
  switch (risk.kind) {
    case 'no-replicas':
      return [
        `Shard ${risk.shard} has no replicas. If its primary fails, its keys will be lost`,
        `To keep the keys when a node fails, create the cluster again: ${CREATE_AGAIN} with --replicas 1`,
      ];
    case 'even-voters':
      return [
        `The cluster has ${voters.length} voters. That gives the same fault tolerance as ${counted(voters.length - 1, 'voter')}, but makes decisions slower`,
        'Keep all voters running. The cluster then chooses an odd number of voters by itself within about 5 minutes',
      ];
    case 'single-voter':
      return [
        `${nodes
          .filter(({ node }) => node === voters[0])
          .map(addressOf)
          .join()} is the only voter. If it fails, no shard can fail over`,
        nodes.length < 3
          ? `Add ${nodes.length === 1 ? 'two more nodes' : 'a third node'} with --join. A witness, which votes but stores no keys, is enough: start it with \`nuthatch start --voter\``
          : 'Keep the nodes running. The cluster will have 3 voters a few minutes after the third node has joined',
      ];
    case 'single-host':
      return [
        `All nodes are on one host, ${nodes[0].host}. The cluster can survive the failure of a process, but not the failure of that host`,
        'Start nodes on several machines with --join',
      ];
    case 'voters-together': {
      const { place, name, count } = risk;
      return [
        `${count} of ${voters.length} voters share the ${place} ${name}. If that ${place} fails, no shard can fail over`,
        new Set(answering(topology, reports).map((node) => node[place])).size >= 3
          ? 'The cluster chooses other voters by itself within about 5 minutes, provided that all voters are running'
          : `Spread the nodes over 3 ${place}s. The third ${place} only needs a witness, which you start with \`nuthatch start --voter\``,
      ];
    }
    case 'copies-together': {
      const { place, name, count, shard } = risk;
      return [
        `${count} nodes of shard ${shard} share the ${place} ${name}. If that ${place} fails, they will fail together`,
        place === 'host'
          ? hostRemedy(name, topology, reports)
          : 'Add nodes with --join, so that the cluster spans more zones',
      ];
    }
  }
}

function hostRemedy(crowded: string, topology: Topology, reports: readonly NodeReport[]): string {
  const { shards, replicasPerShard } = topology;
  const holding = answering(topology, reports).filter(({ holdsData }) => holdsData);
  if (new Set(holding.map(({ host }) => host)).size <= replicasPerShard)
    return 'Add nodes with --join, so that the cluster spans more hosts';
  return mostShards(holding, replicasPerShard) >= shards.length
    ? 'Wait for the cluster to move a replica to another host. It does so by itself, provided that all nodes are running'
    : `Start another node with --join on a host other than ${crowded}. The cluster then moves a replica by itself`;
}

function answering({ nodes }: Topology, reports: readonly NodeReport[]): TopologyNode[] {
  const ids = new Set(reports.map(({ status }) => status?.node));
  return nodes.filter(({ node }) => ids.has(node));
}
