/**
 * Validates a topology, so that all other code can rely on these invariants:
 *
 * - Nodes, shards, replicas and voters are sorted by unique ids, and slots by number. Equal topologies therefore
 *   serialize to equal strings.
 * - Copies are on existing nodes that hold data, and each node serves one shard in one role.
 * - Each slot has exactly one owner, which exists.
 * - There are 1, 3 or 5 voters, before and after a change.
 *
 * A copy may name an earlier incarnation of its node until it is replaced. Types are checked by data-schema.ts.
 */
import { MAX_PORT, SLOT_COUNT } from '../base/index.js';
import { POSITIONS } from './hash-ring.js';
import { INCARNATION_FORM, isIncarnation, isLaterLife } from './incarnation.js';
import { shown } from './refusal.js';
import { MAX_SHARD_ID } from './slots.js';
import type { LeaseTerms, NodeId, NodeLife, Shard, SlotRange, Topology, TopologyNode } from './topology.js';

/** What SWIM and one register serve well. A topology of 1,000 nodes has 600 KB. */
export const MAX_TOPOLOGY_NODES = 1024;
/** One node serves one shard. */
export const MAX_SHARDS = 1024;
/** Each is sent every write. */
export const MAX_REPLICAS = 8;
/** No shard has more vnodes than slots. */
const MAX_VNODES = SLOT_COUNT;
/** With larger differences the lightest shard might get no slot. */
const MIN_WEIGHT = 0.001;
const MAX_WEIGHT = 1000;
/** The limit of DNS, and a word for people. */
const MAX_HOST_LENGTH = 253;
export const MAX_ZONE_LENGTH = 64;
/** A lease shorter than a heartbeat cannot be renewed. After a failure the shard has no writer for this long. */
const MIN_LEASE_MS = 50;
const MAX_LEASE_MS = 60_000;
/** The write leases that an operator may choose. A proposal waits at most 5 s for the grants of one to expire. */
export const writeLeaseRangeMs = Object.freeze({ min: 500, max: 5_000 });
/** Worse clocks are broken. */
const MAX_DRIFT_PERMILLE = 500;
const MAX_SLACK_MS = 10_000;
const MIN_UNREPLICATED_MS = 50;
const MAX_UNREPLICATED_MS = 60_000;
const VOTER_COUNTS = [1, 3, 5];
export const MAX_VOTERS = 5;

/** More mostly have the same cause. */
const MAX_PROBLEMS = 10;
const nodeIdForm = /^[a-z0-9-]{1,40}$/;
/** No blanks or control characters, which could end a line or field in output. */
const wordForm = /^[!-~]+$/;

export function isNodeId(text: string): boolean {
  return nodeIdForm.test(text);
}

/** At most ten sentences; none if the topology is valid. */
export function topologyProblems(topology: Topology): string[] {
  const problems: string[] = [];
  checkValues(topology, problems);
  const nodes = new Map(topology.nodes.map((node) => [node.node, node]));
  checkNodes(topology.nodes, problems);
  checkVoters(topology, nodes, problems);
  checkShards(topology.shards, nodes, problems);
  checkSlots(topology.slots, new Set(topology.shards.map(({ id }) => id)), problems);
  return problems.slice(0, MAX_PROBLEMS);
}

export function nodeProblems(node: TopologyNode): string[] {
  const problems: string[] = [];
  checkNode(node, problems);
  return problems;
}

export function voterProblems(topology: Topology): string[] {
  const problems: string[] = [];
  checkVoters(topology, new Map(topology.nodes.map((node) => [node.node, node])), problems);
  return problems;
}

export function leaseProblems(lease: LeaseTerms): string[] {
  const problems: string[] = [];
  checkLease(lease, problems);
  return problems;
}

function checkCount(value: number, name: string, from: number, to: number, problems: string[]): void {
  if (!(Number.isInteger(value) && value >= from && value <= to))
    problems.push(`${name} is ${shown(value)}: it is a whole number from ${from} to ${to}`);
}

/** Returns whether there are few enough to be checked one by one. */
function checkLength(list: readonly unknown[], max: number, name: string, problems: string[]): boolean {
  if (list.length > max) problems.push(`there are ${list.length} ${name}; the limit is ${max}`);
  return list.length <= max;
}

function checkValues(topology: Topology, problems: string[]): void {
  const { clusterId, version, lease, maxUnreplicatedMs, replicasPerShard } = topology;
  if (!nodeIdForm.test(clusterId))
    problems.push(`the cluster id is ${shown(clusterId)}: it has 1 to 40 of a-z, 0-9 and '-'`);
  checkCount(version, 'the version', 1, Number.MAX_SAFE_INTEGER, problems);
  checkLease(lease, problems);
  checkCount(maxUnreplicatedMs, 'maxUnreplicatedMs', MIN_UNREPLICATED_MS, MAX_UNREPLICATED_MS, problems);
  checkCount(replicasPerShard, 'replicasPerShard', 0, MAX_REPLICAS, problems);
}

function checkLease({ leaseMs, driftPermille, slackMs }: LeaseTerms, problems: string[]): void {
  checkCount(leaseMs, 'leaseMs', MIN_LEASE_MS, MAX_LEASE_MS, problems);
  checkCount(driftPermille, 'driftPermille', 0, MAX_DRIFT_PERMILLE, problems);
  checkCount(slackMs, 'slackMs', 0, MAX_SLACK_MS, problems);
}

function checkNodes(nodes: readonly TopologyNode[], problems: string[]): void {
  if (!checkLength(nodes, MAX_TOPOLOGY_NODES, 'nodes', problems)) return;
  if (!isAscending(nodes.map(({ node }) => node))) problems.push('the nodes are not sorted by unique ids');
  for (const node of nodes) checkNode(node, problems);
}

function checkNode({ node, incarnation, host, port, busPort, zone }: TopologyNode, problems: string[]): void {
  const add = (problem: string) => void problems.push(`node ${shown(node)}${problem}`);
  if (!nodeIdForm.test(node)) add(": an id has 1 to 40 of a-z, 0-9 and '-'");
  if (!isIncarnation(incarnation))
    add(` has the incarnation ${shown(incarnation)}: it is ${INCARNATION_FORM}`);
  if (!isWord(host, MAX_HOST_LENGTH))
    add(` has the host ${shown(host)}: it has 1 to ${MAX_HOST_LENGTH} characters, no blanks`);
  if (zone !== '' && !isWord(zone, MAX_ZONE_LENGTH))
    add(` has the zone ${shown(zone)}: it has at most ${MAX_ZONE_LENGTH} characters, no blanks`);
  if (!isPort(port) || !isPort(busPort))
    add(` has the ports ${shown(port)} and ${shown(busPort)}: they are 1 to ${MAX_PORT}`);
}

function checkVoters(topology: Topology, nodes: Nodes, problems: string[]): void {
  const { voters, previousVoters, voterVersion } = topology;
  checkCount(voterVersion, 'the version of the voters', 1, Number.MAX_SAFE_INTEGER, problems);
  for (const [name, ids] of Object.entries({ voters, previousVoters })) {
    if (!VOTER_COUNTS.includes(ids.length))
      problems.push(`${name} has ${ids.length} nodes: they are 1, 3 or 5, for a clear majority`);
    if (!isAscending(ids)) problems.push(`${name} is not sorted by unique ids`);
    const unknown = ids.find((id) => !nodes.has(id));
    if (unknown !== undefined) problems.push(`${name} has ${shown(unknown)}, which is not a node`);
  }
}

function checkShards(shards: readonly Shard[], nodes: Nodes, problems: string[]): void {
  if (shards.length === 0) problems.push('there are no shards: a topology has at least one');
  if (!checkLength(shards, MAX_SHARDS, 'shards', problems)) return;
  if (!isAscending(shards.map(({ id }) => id))) problems.push('the shards are not sorted by unique ids');
  const servedBy = new Map<string, number>();
  for (const shard of shards) {
    const { id, epoch, beganEpoch, syncVersion, weight } = shard;
    const name = `shard ${id}`;
    checkCount(id, 'the id of a shard', 0, MAX_SHARD_ID, problems);
    checkCount(epoch, `the epoch of ${name}`, 1, Number.MAX_SAFE_INTEGER, problems);
    checkCount(beganEpoch, `the beganEpoch of ${name}`, 1, epoch, problems);
    checkCount(syncVersion, `the syncVersion of ${name}`, 1, Number.MAX_SAFE_INTEGER, problems);
    if (!(weight >= MIN_WEIGHT && weight <= MAX_WEIGHT))
      problems.push(`the weight of ${name} is ${shown(weight)}: it is ${MIN_WEIGHT} to ${MAX_WEIGHT}`);
    checkVnodes(shard, name, problems);
    checkCopies(shard, name, nodes, servedBy, problems);
  }
}

function checkVnodes({ vnodes }: Shard, name: string, problems: string[]): void {
  if (!checkLength(vnodes, MAX_VNODES, `vnodes of ${name}`, problems)) return;
  const isPosition = (value: number) => Number.isInteger(value) && value >= 0 && value < POSITIONS;
  if (!vnodes.every(isPosition) || !isAscending(vnodes))
    problems.push(`the vnodes of ${name} are not sorted, unique positions below 2^32`);
}

function checkCopies(
  { id, primary, replicas }: Shard,
  name: string,
  nodes: Nodes,
  servedBy: Map<string, number>,
  problems: string[],
): void {
  if (!checkLength(replicas, MAX_REPLICAS, `replicas of ${name}`, problems)) return;
  if (!isAscending(replicas.map(({ node }) => node)))
    problems.push(`the replicas of ${name} are not sorted by unique ids`);
  const copies: readonly NodeLife[] = primary === undefined ? replicas : [primary, ...replicas];
  for (const { node, incarnation } of copies) {
    const known = nodes.get(node);
    const add = (problem: string) => void problems.push(`${name} has a copy on ${shown(node)}, ${problem}`);
    if (known === undefined) {
      add('which is not a node');
      continue;
    }
    if (!known.holdsData) add('which holds no data');
    const isPossible = incarnation === known.incarnation || isLaterLife(known.incarnation, incarnation);
    if (!isIncarnation(incarnation) || !isPossible)
      add(`in incarnation ${shown(incarnation)}; the node has ${shown(known.incarnation)}`);
    const other = servedBy.get(node);
    if (other !== undefined) add(`which also has a copy of shard ${other}: it serves one shard, in one role`);
    servedBy.set(node, id);
  }
}

function checkSlots(ranges: readonly SlotRange[], shards: ReadonlySet<number>, problems: string[]): void {
  if (!checkLength(ranges, SLOT_COUNT, 'ranges of slots', problems)) return;
  let next = 0;
  let previous = -1;
  for (const { first, last, shard } of ranges) {
    const slots = `the slots ${first} to ${last}`;
    if (first !== next || !Number.isInteger(last) || last < first || last >= SLOT_COUNT) {
      problems.push(`${slots} follow the slots up to ${next - 1}: ranges are in order, without gaps`);
      return;
    }
    if (!shards.has(shard)) problems.push(`${slots} belong to shard ${shown(shard)}, which does not exist`);
    if (shard === previous)
      problems.push(`${slots} and those before belong to shard ${shard}: join the ranges`);
    next = last + 1;
    previous = shard;
  }
  if (next !== SLOT_COUNT) problems.push(`the slots from ${next} on have no owner`);
}

type Nodes = ReadonlyMap<NodeId, TopologyNode>;

function isAscending(list: readonly (string | number)[]): boolean {
  return list.every((value, i) => i === 0 || list[i - 1] < value);
}

function isWord(text: string, maxLength: number): boolean {
  return text.length <= maxLength && wordForm.test(text);
}

function isPort(port: number): boolean {
  return Number.isInteger(port) && port >= 1 && port <= MAX_PORT;
}
