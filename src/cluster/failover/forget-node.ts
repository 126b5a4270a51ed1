/**
 * Removes a dead node at an operator's request. These are the changes that the planner would make by itself after its
 * usual wait:
 *
 *   remove-replica, set-voters ──> (the leader settles the voters) ──> node-left
 */
import { addressText } from '../../base/index.js';
import {
  chooseVoters,
  lifeOf,
  type NodeId,
  type Refusal,
  type Shard,
  shown,
  type Topology,
  type TopologyChange,
  type TopologyNode,
} from '../../topology/index.js';

/** With a single voter, any failure of that node would stop the cluster. */
const FEWEST_VOTERS = 3;

/**
 * Returns the changes to propose next, all in one proposal. Call it again with each new topology, until the node is no
 * longer in it. An empty list means that a failover or a change of voters has to finish first. All reasons for a
 * refusal are checked before the first change, so a refused node is left as it was.
 */
export function forgetNode(
  topology: Topology,
  id: NodeId,
  isAlive: (node: NodeId) => boolean,
): TopologyChange[] | Refusal {
  const { nodes, shards, voters, previousVoters, voterVersion } = topology;
  const node = nodes.find((one) => one.node === id);
  if (node === undefined) return { refused: `the cluster has no node ${shown(id)}` };
  if (isAlive(id))
    return {
      refused: `${nameOf(node)} is alive, and would join again at once: stop it before you forget it`,
    };
  const shard = shards.find(
    ({ primary, replicas }) => primary?.node === id || replicas.some((one) => one.node === id),
  );
  const nextVoters = voters.includes(id) ? votersWithout(topology, node, isAlive) : undefined;
  if (typeof nextVoters === 'string') return { refused: nextVoters };
  const problem = shard && whyNeeded(shard, node, isAlive);
  if (problem !== undefined) return { refused: problem };

  const isVoterChangeOpen = voters.join() !== previousVoters.join();
  const isVoting = voters.includes(id) || previousVoters.includes(id);
  if (shard?.primary?.node === id || (isVoting && isVoterChangeOpen)) return [];
  const reason = `an operator asked to forget ${id}`;
  const replica = shard?.replicas.find((one) => one.node === id);
  const last: TopologyChange =
    nextVoters === undefined
      ? { kind: 'node-left', life: lifeOf(node), reason }
      : { kind: 'set-voters', voterVersion, voters: nextVoters, reason };
  if (shard === undefined || replica === undefined) return [last];
  return [
    { kind: 'remove-replica', shard: shard.id, epoch: shard.epoch, replica: lifeOf(replica), reason },
    last,
  ];
}

/** Returns the reason if the node is an in-sync copy of the shard, and no other such copy is alive. */
function whyNeeded(
  { id, primary, replicas }: Shard,
  node: TopologyNode,
  isAlive: (node: NodeId) => boolean,
): string | undefined {
  const inSync = [primary ?? [], replicas.filter(({ isInSync }) => isInSync)].flat().map((copy) => copy.node);
  if (!inSync.includes(node.node) || inSync.some(isAlive)) return undefined;
  const role =
    inSync.length === 1
      ? `is the last in-sync copy of shard ${id}`
      : `is an in-sync copy of shard ${id}, and none of the others is alive`;
  return `${nameOf(node)} ${role}: bring it back, or wait until the shard has restarted without its data, which needs a free node`;
}

/**
 * Returns the voters that follow when this one is forgotten, or why there can be none. Other dead voters keep their
 * votes if possible, since they may come back.
 */
function votersWithout(
  { nodes, voters }: Topology,
  node: TopologyNode,
  isAlive: (node: NodeId) => boolean,
): NodeId[] | string {
  const voting = voters.filter(isAlive).length;
  if (2 * voting <= voters.length)
    return `only ${voting} of the ${voters.length} voters are alive, and a change needs a majority: restart the others with their data directories, or recover the cluster if they are lost`;
  const alive = nodes.filter((one) => isAlive(one.node));
  const kept = voters.filter((id) => id !== node.node);
  const usable = nodes.filter((one) => isAlive(one.node) || kept.includes(one.node));
  if (usable.length >= voters.length) return chooseVoters(usable, voters.length, kept);
  if (alive.length >= FEWEST_VOTERS) return chooseVoters(alive, FEWEST_VOTERS);
  return `${nameOf(node)} is one of ${voters.length} voters, and no other node can vote in its place: first start another node or a witness with --join`;
}

function nameOf({ host, port }: TopologyNode): string {
  return addressText(host, port);
}
