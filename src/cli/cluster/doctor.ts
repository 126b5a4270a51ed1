/**
 * `nuthatch cluster doctor`: finds the problems of a cluster, each with a remedy.
 *
 *   wrong   keys cannot be reached, or one more failure loses some: the exit code is 1
 *   risky   all works, but the next failure does more harm than it needs to
 */
import { formatBytes, readableBytes, readableSeconds } from '../../base/index.js';
import type { NodeId, Topology, TopologyNode } from '../../topology/index.js';
import { type Paint, wrapped } from '../terminal/text-style.js';
import {
  type ClusterSummary,
  counted,
  isAliveToOthers,
  isNeeded,
  isReached,
  type ShardSummary,
} from './cluster-summary.js';
import { type ClusterView, HARMFUL_SKEW_MS, type NodeReport } from './cluster-view.js';

export interface Finding {
  readonly level: 'wrong' | 'risky';
  readonly what: string;
  readonly remedy: string;
}

const INDENT = ' '.repeat(7);
const MAX_SKEW_MS = 1000;
/** A replica that is further behind soon leaves the in-sync set. */
const MAX_LAG_MS = 1000;
/** Machines of one type report slightly different amounts of memory, and so get slightly different defaults. */
const MIN_REPLICA_MEMORY_SHARE = 0.99;

class Findings {
  readonly all: Finding[] = [];

  wrong(what: string, remedy: string): void {
    this.all.push({ level: 'wrong', what, remedy });
  }

  risky(what: string, remedy: string): void {
    this.all.push({ level: 'risky', what, remedy });
  }
}

export function examine(view: ClusterView, summary: ClusterSummary): Finding[] {
  const { topology, nodes } = view;
  const findings = new Findings();
  if (topology === undefined && summary.clusterId !== undefined)
    findings.wrong(
      `The nodes that answer here belong to the cluster ${summary.clusterId}, but have not reached a majority of its voters since they were started`,
      'Start the other nodes again, each with its --data. If they run, read their logs: all need the same cluster secret, and must reach the bus ports of each other',
    );
  else if (topology === undefined)
    findings.wrong(
      'No cluster was created: the nodes hold no slots and refuse keys',
      'Create it once: nuthatch cluster init, with HOST:PORT of each node',
    );
  else {
    for (const shard of summary.shards) examineShard(findings, shard, topology);
    for (const shard of summary.shards) examineMemory(findings, shard, nodes);
    examineDisks(findings, topology, nodes);
    for (const report of nodes) examineNode(findings, report, topology, nodes);
    examineLeader(findings, summary, nodes);
    examineVoters(findings, topology, nodes);
    examinePlacement(findings, topology);
    examineClocks(findings, nodes);
    examineVersions(
      findings,
      topology,
      nodes.filter((report) => isReached(report, nodes)),
    );
  }
  return findings.all.sort((a, b) => Number(a.level === 'risky') - Number(b.level === 'risky'));
}

function examineShard(
  findings: Findings,
  { id, primary, writes, replicas }: ShardSummary,
  topology: Topology,
): void {
  const inSync = replicas.filter(({ isInSync }) => isInSync);
  if (primary === undefined)
    findings.wrong(
      `Shard ${id} has no primary: no complete copy of it is known`,
      'Start its nodes again. Otherwise it restarts empty, on a node without a shard',
    );
  else if (writes === 'no')
    findings.wrong(
      `Shard ${id} takes no writes: its primary ${primary.address} has no lease`,
      primary.isHere || inSync.some(({ isHere }) => isHere)
        ? `Wait some seconds for a replica to take over. If none does, check that ${primary.address} reaches a majority of the voters`
        : `Start ${primary.address} again. Otherwise the shard restarts empty after half a minute, since no complete copy is left`,
    );
  if (topology.replicasPerShard === 0)
    findings.risky(
      `Shard ${id} has one copy: if its node fails, its keys are lost`,
      'Create the cluster with --replicas 1 to keep them',
    );
  else if (inSync.length === 0 && primary !== undefined)
    findings.wrong(
      `Shard ${id} has no replica in sync: if ${primary.address} fails, its keys are lost`,
      replicas.some(({ isHere }) => isHere)
        ? `Wait until ${replicas.map(({ address }) => address).join(', ')} has caught up. If it does not, read its log`
        : 'Start the missing node again, or another one with --join, which gets a copy by itself',
    );
  else if (inSync.length < topology.replicasPerShard)
    findings.risky(
      `Shard ${id} has ${inSync.length} of ${counted(topology.replicasPerShard, 'replica')} in sync`,
      'Start the missing node again, or another one with --join',
    );
  for (const { address, lagMs, isHere } of inSync)
    if (isHere && lagMs !== undefined && lagMs > MAX_LAG_MS)
      findings.risky(
        `The replica ${address} of shard ${id} is ${readableSeconds(lagMs)} behind: deletes wait for it`,
        'Check its CPU, and the network between it and the primary',
      );
}

function examineMemory(
  findings: Findings,
  { id, primary, replicas }: ShardSummary,
  reports: readonly NodeReport[],
): void {
  const memoryOf = (id: NodeId): number | undefined =>
    reports.find(({ node }) => node === id)?.maxMemoryBytes;
  const primaryBytes = primary && memoryOf(primary.node);
  if (primary === undefined || primaryBytes === undefined) return;
  for (const { node, address } of replicas) {
    const bytes = memoryOf(node);
    if (bytes !== undefined && bytes < primaryBytes * MIN_REPLICA_MEMORY_SHARE)
      findings.risky(
        `The replica ${address} of shard ${id} has less memory (${readableBytes(bytes)}) than its primary ${primary.address} (${readableBytes(primaryBytes)}): it evicts keys that the primary still has, and they are missing after a failover`,
        `Restart ${address} with --max-memory ${formatBytes(primaryBytes)}, or lower the limit of the primary`,
      );
  }
}

/** A failover is complete only when a majority of the voters has saved it. */
function examineDisks(findings: Findings, { voters }: Topology, reports: readonly NodeReport[]): void {
  const failing = reports.filter(
    ({ node, status }) => voters.includes(node) && status?.diskProblem !== undefined,
  );
  if (2 * failing.length >= voters.length)
    findings.wrong(
      `${failing.length} of ${counted(voters.length, 'voter')} cannot write to disk: no shard can fail over, and the next failure of a node will stop all writes`,
      `Free some space or repair the disk on ${failing.map(({ address }) => address).join(', ')}, and do not stop any node until then`,
    );
}

function examineNode(
  findings: Findings,
  report: NodeReport,
  topology: Topology,
  nodes: readonly NodeReport[],
): void {
  const { node, address, status, problem } = report;
  const isMember = topology.nodes.some((one) => one.node === node);
  const isVoter = topology.voters.includes(node);
  if (status === undefined) {
    const vote =
      '. Stop no other voter until another node votes in its place: 30 s after a shutdown, 5 minutes after a crash';
    if (isAliveToOthers(report, nodes))
      findings.wrong(
        `${address} answers the other nodes, but not this command: ${problem}`,
        'Clients may fail too. All nodes need the same password, and certificates for the addresses by which they are known',
      );
    else if (isNeeded(node, topology))
      findings.wrong(
        `${address} does not answer${isVoter ? ', and it is a voter' : ''}: ${problem}`,
        `Start it again with the same --data, or if that is lost, start another one with --join. If it runs, check the network between it and this machine${isVoter ? vote : ''}`,
      );
    else
      findings.risky(
        `${address} does not answer, but is not needed: ${problem}`,
        'Start it again as a spare, or leave it: the cluster forgets it within a day',
      );
    return;
  }
  if (status.diskProblem !== undefined)
    findings.wrong(
      `${address} cannot write to its data folder, so from the next change in the cluster it neither votes nor grants leases: ${status.diskProblem}`,
      'Free some space, or check the disk. The node retries by itself',
    );
  if (!isMember && status.clusterId !== topology.clusterId)
    findings.risky(
      status.clusterId === undefined
        ? `${address} waits to join the cluster`
        : `${address} belongs to another cluster, ${status.clusterId}`,
      'Wait some seconds. If nothing changes, read its log: its --join or its --data is wrong',
    );
  if (isMember && !isReached(report, nodes))
    findings.wrong(
      `${address} answers here, but no other node reaches it${isVoter ? ': its vote is missing' : ''}`,
      'Read what its log says of connections: its cluster secret differs, or its bus port is closed to the other nodes',
    );
}

function examineLeader(
  findings: Findings,
  { leader, nodes }: ClusterSummary,
  reports: readonly NodeReport[],
): void {
  const voters = nodes.filter(({ isVoter }) => isVoter);
  const silent = voters.filter(({ isHere }) => !isHere);
  const away = silent.filter((voter) => !isAliveToOthers(voter, reports));
  if (2 * away.length >= voters.length)
    findings.wrong(
      `${away.length} of ${counted(voters.length, 'voter')} ${away.length === 1 ? 'does' : 'do'} not answer: without a majority no shard takes writes or fails over`,
      'Ask one of them from another machine: if it answers, only this machine is cut off. Otherwise start one of them again with its --data: ' +
        `${away.map(({ address }) => address).join(', ')}. If the folders of a majority are lost, remove meta/ on all nodes and create the cluster again`,
    );
  else if (leader === undefined && silent.length === 0)
    findings.wrong(
      'No voter is the leader: no shard can fail over',
      'Wait some seconds for an election. If there is none, check that the voters reach the bus ports of each other',
    );
}

function examineVoters(findings: Findings, topology: Topology, reports: readonly NodeReport[]): void {
  const { voters, previousVoters, nodes } = topology;
  const voting = nodesOf(topology, voters);
  if (voters.length % 2 === 0)
    findings.risky(
      `${voters.length} voters survive no more failures than ${voters.length - 1}, and agree more slowly`,
      'Have an odd number: 1, 3 or 5',
    );
  if (voters.length === 1 && nodes.length > 1)
    findings.risky(
      `${voting[0]?.host}:${voting[0]?.port} is the only voter: without it no shard fails over`,
      nodes.length === 2
        ? 'Add a third node: a witness, which holds no data, is enough (nuthatch start --voter --join ...)'
        : 'Keep the nodes running: some minutes after the third one joined there are 3 voters',
    );
  const hosts = new Set(nodes.map(({ host }) => host));
  for (const [place, keyOf] of placesOf(nodes)) {
    const most = largestGroup(voting, keyOf);
    if (voters.length > 1 && hosts.size > 1 && most !== undefined && 2 * most.count > voters.length)
      findings.risky(
        `${most.count} of ${voters.length} voters are in one ${place}, ${most.key}: without it no shard fails over`,
        `Spread the nodes over 3 ${place}s: in the third a witness is enough (nuthatch start --voter)`,
      );
  }
  if (voters.join() !== previousVoters.join())
    findings.risky(
      'The voters are being changed: until then decisions need a majority of the old and of the new ones',
      'Wait. If it does not end, check which voters do not answer',
    );
  for (const { address, status } of reports)
    if (status !== undefined && status.role === 'leader' && status.acceptedVersion > status.version)
      findings.risky(
        `Version ${status.acceptedVersion} of the topology is not committed yet (${address})`,
        'Look again in some seconds. If nothing changes, a majority of the voters cannot be reached',
      );
}

function examinePlacement(findings: Findings, { nodes, shards }: Topology): void {
  // The same is true of each shard then.
  const isOneHost = nodes.length > 1 && new Set(nodes.map(({ host }) => host)).size === 1;
  if (isOneHost)
    findings.risky(
      `All nodes are on one host, ${nodes[0]?.host}: the cluster survives the end of a process, but not of the host`,
      'Start nodes on several machines with --join',
    );
  for (const { id, primary, replicas } of isOneHost ? [] : shards) {
    const copies = nodes.filter(({ node }) => [primary, ...replicas].some((copy) => copy?.node === node));
    const groups = placesOf(nodes).map(([place, keyOf]) => ({ place, ...largestGroup(copies, keyOf) }));
    const most = groups.find(({ count = 0 }) => count > 1);
    if (most !== undefined)
      findings.risky(
        `${most.count} copies of shard ${id} are in one ${most.place}, ${most.key}: they fail together`,
        `Start nodes in more ${most.place}s with --join`,
      );
  }
}

function examineClocks(findings: Findings, reports: readonly NodeReport[]): void {
  const here = reports.filter(({ status }) => status !== undefined && status.wallMs > 0);
  const sorted = [...here].sort((a, b) => a.skewMs - b.skewMs);
  const [slow, fast] = [sorted[0], sorted.at(-1)];
  if (slow === undefined || fast === undefined) return;
  const apartMs = fast.skewMs - slow.skewMs - fast.skewErrorMs - slow.skewErrorMs;
  if (apartMs <= MAX_SKEW_MS) return;
  findings[apartMs > HARMFUL_SKEW_MS ? 'wrong' : 'risky'](
    `The clocks of ${fast.address} and ${slow.address} are ${readableSeconds(apartMs)} apart: after a failover keys expire that much too early or too late`,
    'Synchronize the clocks of all machines (chrony, systemd-timesyncd)',
  );
}

function examineVersions(findings: Findings, topology: Topology, reports: readonly NodeReport[]): void {
  const here = reports.flatMap(({ address, status }) => (status === undefined ? [] : [{ address, status }]));
  const versions = new Map<string, string[]>();
  for (const { address, status } of here)
    versions.set(status.nuthatch, [...(versions.get(status.nuthatch) ?? []), address]);
  if (versions.size > 1)
    findings.risky(
      `The nodes run several versions: ${[...versions].map(([version, of]) => `${version || 'unknown'} (${of.join(', ')})`).join('; ')}`,
      'Upgrade all to the newest one, node by node. Run nuthatch cluster failover before you stop a primary',
    );
  const behind = here.filter(
    ({ status }) => status.clusterId === topology.clusterId && status.version < topology.version,
  );
  if (behind.length > 0)
    findings.risky(
      `${behind.map(({ address, status }) => `${address} (${status.version})`).join(', ')} has an older topology than version ${topology.version}`,
      'Look again in some seconds. If nothing changes, check that it reaches the bus ports of the voters',
    );
}

type KeyOf = (node: TopologyNode) => string;

/** Hosts, and zones if any node names one. */
function placesOf(nodes: readonly TopologyNode[]): readonly (readonly [place: string, keyOf: KeyOf])[] {
  const host = ['host', ({ host }: TopologyNode) => host] as const;
  const zone = ['zone', ({ zone }: TopologyNode) => zone] as const;
  return nodes.some((node) => node.zone !== '') ? [host, zone] : [host];
}

function largestGroup(nodes: readonly TopologyNode[], keyOf: KeyOf) {
  const counts = new Map<string, number>();
  for (const node of nodes)
    if (keyOf(node) !== '') counts.set(keyOf(node), (counts.get(keyOf(node)) ?? 0) + 1);
  const [most] = [...counts].sort((a, b) => b[1] - a[1]);
  return most && { key: most[0], count: most[1] };
}

function nodesOf({ nodes }: Topology, ids: readonly NodeId[]): TopologyNode[] {
  return nodes.filter(({ node }) => ids.includes(node));
}

export function doctorText(
  findings: readonly Finding[],
  nodeCount: number,
  columns: number,
  paint: Paint,
): string {
  if (findings.length === 0)
    return `${paint.good('well')}   ${counted(nodeCount, 'node')} asked, nothing wrong or risky found.\n`;
  const parts = findings.map(({ level, what, remedy }) => {
    const text = wrapped(`${what}.`, columns, INDENT, `${level}  `);
    const color = level === 'wrong' ? paint.bad : paint.warn;
    return `${color(level)}${text.slice(level.length)}\n${paint.dim(wrapped(`${remedy}.`, columns, INDENT, INDENT))}\n`;
  });
  return parts.join('\n');
}
