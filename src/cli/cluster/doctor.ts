/**
 * `nuthatch cluster doctor`: finds the problems of a cluster and suggests a remedy for each. There are two levels:
 *
 *   wrong   Some keys are unavailable, or one more failure would lose them. The command exits with code 1.
 *   risky   Everything works, but the cluster is not as well protected against failures as it could be.
 */
import { formatBytes, readableBytes, readableSeconds } from '../../base/index.js';
import { mostShards } from '../../cluster/index.js';
import type { MissForecast } from '../../dashboard/index.js';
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
import { olderRelease } from './resize-summary.js';
import { rotationRisks } from './rotation-risks.js';
import { resizeSentence } from './status-text.js';
import { addressOf } from './wording.js';

/** A problem and its remedy. Both strings omit their final full stop, which `doctorText` adds. */
export interface Finding {
  readonly level: 'wrong' | 'risky';
  readonly what: string;
  readonly remedy: string;
}

const INDENT = ' '.repeat(7);
const MAX_SKEW_MS = 1000;
/** A replica that lags by more than this is about to be removed from the in-sync set. */
const MAX_LAG_MS = 1000;
/** Identical machines report slightly different amounts of memory, so their default limits may differ a little. */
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
      `The reachable nodes belong to the cluster ${summary.clusterId}, but have had no contact with a majority of its voters since startup`,
      "Restart the other nodes, each with its original --data directory. If they are already running, check their logs. All nodes need the same cluster secret, and must be able to reach each other's bus ports",
    );
  else if (topology === undefined)
    findings.wrong(
      'No cluster has been created yet, so the nodes own no slots and reject all commands on keys',
      'Run `nuthatch cluster init` once, with the HOST:PORT of every node. One address is enough for a machine that uses --processes',
    );
  else {
    // A shard without slots has no keys to lose. If it holds up the resize, that is reported instead.
    for (const shard of summary.shards) if (shard.slotCount > 0) examineShard(findings, shard, topology);
    examineResize(findings, summary);
    for (const shard of summary.shards) examineMemory(findings, shard, nodes);
    examineEviction(findings, nodes);
    examineDisks(findings, topology, nodes);
    for (const report of nodes) examineNode(findings, report, topology, nodes);
    examineLeader(findings, summary, nodes);
    examineVoters(findings, topology, nodes);
    examinePlacement(findings, topology, nodes);
    examineClocks(findings, nodes);
    for (const { what, remedy } of rotationRisks(nodes)) findings.risky(what, remedy);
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
      `Shard ${id} has no primary, because no node is known to have a complete copy of its data`,
      'Restart the nodes of this shard. Otherwise, the shard will be recreated on a spare node, and its keys will be lost',
    );
  else if (writes === 'no')
    findings.wrong(
      `Shard ${id} does not accept writes, because its primary ${primary.address} ${primary.isHere ? 'does not hold the write lease. A majority of the voters must grant that lease' : 'has failed'}`,
      primary.isHere || inSync.some(({ isHere }) => isHere)
        ? `Wait a few seconds for a replica to take over. If none does, check that ${primary.address} can reach a majority of the voters`
        : `Restart ${primary.address}. No other node has a complete copy of the data. If the primary is not back within about 30 seconds, the shard will be recreated and its keys will be lost`,
    );
  if (topology.replicasPerShard === 0)
    findings.risky(
      `Shard ${id} has no replicas. If its primary fails, its keys will be lost`,
      'To keep the keys when a node fails, create a new cluster with --replicas 1',
    );
  else if (inSync.length === 0 && primary !== undefined)
    findings.wrong(
      `Shard ${id} has no in-sync replica. If its primary ${primary.address} fails, its keys will be lost`,
      replicas.some(({ isHere }) => isHere)
        ? `Wait for ${replicas.map(({ address }) => address).join(' or ')} to catch up. If that does not happen, check the replica's log`
        : 'Restart the missing node, or start a new one with --join. The node will become a replica automatically',
    );
  else if (inSync.length < topology.replicasPerShard)
    findings.risky(
      `Shard ${id} has only ${inSync.length} of ${counted(topology.replicasPerShard, 'replica')} in sync`,
      'Restart the missing node, or start a new one with --join',
    );
  for (const { address, lagMs, isHere } of inSync)
    if (isHere && lagMs !== undefined && lagMs > MAX_LAG_MS)
      findings.risky(
        `The replica ${address} of shard ${id} is ${readableSeconds(lagMs)} behind its primary. This slows down deletes, which wait for all in-sync replicas`,
        'Check the CPU usage of the replica, and the network between it and the primary',
      );
}

function examineResize(findings: Findings, { resize }: ClusterSummary): void {
  if (resize === undefined) return;
  if (resize.remedy !== undefined) findings.wrong(resizeSentence(resize), resize.remedy);
  else
    findings.risky(
      resizeSentence(resize),
      'The move continues by itself. Wait until it is complete before you stop or upgrade nodes',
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
    // With --processes, --max-memory is divided among the nodes of the machine.
    const processes = reports.find((report) => report.node === node)?.status?.machinePorts.length || 1;
    if (bytes !== undefined && bytes < primaryBytes * MIN_REPLICA_MEMORY_SHARE)
      findings.risky(
        `The replica ${address} of shard ${id} has less memory (${readableBytes(bytes)}) than its primary ${primary.address} (${readableBytes(primaryBytes)}). It will evict keys that the primary still has, and those keys will be missing after a failover`,
        `Restart ${address} with --max-memory ${formatBytes(primaryBytes * processes)}, or lower the memory limit of the primary`,
      );
  }
}

function examineEviction(findings: Findings, reports: readonly NodeReport[]): void {
  const [lru, s3fifo] = ['lru', 's3fifo'].map((policy) =>
    reports.find(({ eviction, status }) => status?.holdsData && eviction?.policy === policy),
  );
  if (lru !== undefined && s3fifo !== undefined)
    findings.risky(
      `The nodes use different eviction policies: ${lru.address} uses lru, and ${s3fifo.address} uses s3fifo. A failover may change which keys a shard keeps`,
      'Start all nodes with the same --eviction. `CONFIG SET maxmemory-policy` changes only one node, and only until it restarts',
    );
}

/** Checks the disks of the voters, because a failover completes only when a majority of them has saved it to disk. */
function examineDisks(findings: Findings, { voters }: Topology, reports: readonly NodeReport[]): void {
  const failing = reports.filter(
    ({ node, status }) => voters.includes(node) && status?.diskProblem !== undefined,
  );
  if (2 * failing.length >= voters.length)
    findings.wrong(
      `${failing.length} of ${counted(voters.length, 'voter')} cannot write to disk. No shard can fail over, and the next failure of a node will stop all writes`,
      `Free some space or repair the disk on ${failing.map(({ address }) => address).join(', ')}. Do not stop any node until you have done so`,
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
      '. Do not stop another voter until this one is back or has been replaced. The cluster replaces a voter 30 seconds after a clean shutdown, or 5 minutes after a crash';
    if (isAliveToOthers(report, nodes))
      findings.wrong(
        `${address} is reachable from the other nodes, but this command cannot query it (${problem})`,
        'Clients may also be unable to connect. Check that all nodes have the same password. If you use TLS, also check that the certificate of each node matches its announced address',
      );
    else if (isNeeded(node, topology))
      findings.wrong(
        `${isVoter ? 'The voter ' : ''}${address} does not answer (${problem})`,
        `Restart the node with the same --data directory. If that directory is lost, start a new node with --join, and run \`nuthatch cluster forget ${address}\`. If the node is running, check the network between it and this machine${isVoter ? vote : ''}`,
      );
    else
      findings.risky(
        `${address} does not answer (${problem}), but the cluster does not currently need it`,
        'Restart it if you want to keep it as a spare. Otherwise, remove it with `nuthatch cluster forget`, or the cluster will forget it within a day',
      );
    return;
  }
  if (status.diskProblem !== undefined)
    findings.wrong(
      `${address} cannot write to its data directory (${status.diskProblem}). After the next change in the cluster, it will be unable to vote or to grant write leases`,
      'Free some space, or check the disk. The node retries automatically',
    );
  if (!isMember && status.clusterId !== topology.clusterId)
    findings.risky(
      status.clusterId === undefined
        ? `${address} is waiting to join the cluster`
        : `${address} belongs to another cluster, ${status.clusterId}`,
      "Wait a few seconds. If nothing changes, check the node's log. Its --join or --data option is probably wrong",
    );
  if (isMember && !isReached(report, nodes))
    findings.wrong(
      `${address} is reachable from this machine, but no other node can reach it${isVoter ? ', so it cannot vote' : ''}`,
      "Look for connection errors in the node's log. Either it has a different cluster secret, a certificate is not trusted, or the other nodes cannot reach its bus port",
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
      `${away.length} of ${counted(voters.length, 'voter')} ${away.length === 1 ? 'does' : 'do'} not answer. Without a majority of the voters, no shard can accept writes or fail over`,
      `Try to reach these voters from another machine: ${away.map(({ address }) => address).join(', ')}. ` +
        'If they answer, the problem is the network connection of this machine. Otherwise, restart them with their original --data directories. ' +
        'If a majority of the voters have lost their data directories, delete meta/ from the data directory of every node and create the cluster again',
    );
  else if (leader === undefined && silent.length === 0)
    findings.wrong(
      'The voters have not elected a leader, so no shard can fail over',
      "Wait a few seconds for an election. If there is still no leader, check that the voters can reach each other's bus ports",
    );
}

function examineVoters(findings: Findings, topology: Topology, reports: readonly NodeReport[]): void {
  const { voters, previousVoters, nodes } = topology;
  const voting = nodesOf(topology, voters);
  if (voters.length % 2 === 0)
    findings.risky(
      `The cluster has ${voters.length} voters. That gives the same fault tolerance as ${counted(voters.length - 1, 'voter')}, but makes decisions slower`,
      'Use an odd number of voters: 1, 3 or 5',
    );
  if (voters.length === 1 && nodes.length > 1)
    findings.risky(
      `${voting.map(addressOf).join()} is the only voter. If it fails, no shard can fail over`,
      nodes.length === 2
        ? 'Add a third node. A witness, which votes but stores no keys, is enough: run `nuthatch start --voter --join ...`'
        : 'Keep the nodes running. The cluster will have 3 voters a few minutes after the third node has joined',
    );
  const hosts = new Set(nodes.map(({ host }) => host));
  for (const [place, keyOf] of placesOf(nodes)) {
    const most = largestGroup(voting, keyOf);
    const available = new Set(answering(topology, reports).map(keyOf)).size;
    if (voters.length > 1 && hosts.size > 1 && most !== undefined && 2 * most.count > voters.length)
      findings.risky(
        `${most.count} of ${voters.length} voters share the ${place} ${most.key}. If that ${place} fails, no shard can fail over`,
        available >= 3
          ? 'The cluster chooses other voters by itself within about 5 minutes, provided that all voters are running'
          : `Spread the nodes over 3 ${place}s. The third ${place} only needs a witness, which you start with \`nuthatch start --voter\``,
      );
  }
  if (voters.join() !== previousVoters.join())
    findings.risky(
      'The set of voters is changing. Until the change is complete, every decision needs a majority of both the old and the new voters',
      'Wait for the change to complete. If the change is stuck, check which voters do not answer',
    );
  for (const { address, status } of reports)
    if (status !== undefined && status.role === 'leader' && status.acceptedVersion > status.version)
      findings.risky(
        `The leader ${address} has proposed version ${status.acceptedVersion} of the cluster topology, but that version is not committed yet`,
        'Run this command again in a few seconds. If nothing has changed, the leader cannot reach a majority of the voters',
      );
}

function examinePlacement(findings: Findings, topology: Topology, reports: readonly NodeReport[]): void {
  const { nodes, shards, replicasPerShard } = topology;
  // If all nodes are on one host, that is reported once instead of once per shard.
  const isOneHost = nodes.length > 1 && new Set(nodes.map(({ host }) => host)).size === 1;
  if (isOneHost)
    findings.risky(
      `All nodes are on one host, ${nodes[0]?.host}. The cluster can survive the failure of a process, but not the failure of that host`,
      'Start nodes on several machines with --join',
    );
  const holding = answering(topology, reports).filter(({ holdsData }) => holdsData);
  const hasEnoughHosts = new Set(holding.map(({ host }) => host)).size > replicasPerShard;
  const hostRemedy = (host: string | undefined): string => {
    if (!hasEnoughHosts) return 'Add nodes with --join, so that the cluster spans more hosts';
    return mostShards(holding, replicasPerShard) >= shards.length
      ? 'Wait for the cluster to move a replica to another host. It does so by itself, provided that all nodes are running'
      : `Start another node with --join on a host other than ${host}. The cluster then moves a replica by itself`;
  };
  for (const { id, primary, replicas } of isOneHost ? [] : shards) {
    const copies = nodes.filter(({ node }) => [primary, ...replicas].some((copy) => copy?.node === node));
    const groups = placesOf(nodes).map(([place, keyOf]) => ({ place, ...largestGroup(copies, keyOf) }));
    const most = groups.find(({ count = 0 }) => count > 1);
    if (most !== undefined)
      findings.risky(
        `${most.count} nodes of shard ${id} share the ${most.place} ${most.key}. If that ${most.place} fails, they will fail together`,
        most.place === 'host'
          ? hostRemedy(most.key)
          : 'Add nodes with --join, so that the cluster spans more zones',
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
    `The clocks of ${fast.address} and ${slow.address} are ${readableSeconds(apartMs)} apart. After a failover, keys may expire early or late by that amount`,
    'Synchronize the clocks of all machines, for example with chrony or systemd-timesyncd',
  );
}

function examineVersions(findings: Findings, topology: Topology, reports: readonly NodeReport[]): void {
  const here = reports.flatMap(({ address, status }) => (status === undefined ? [] : [{ address, status }]));
  const versions = new Map<string, string[]>();
  for (const { address, status } of here)
    versions.set(status.nuthatch, [...(versions.get(status.nuthatch) ?? []), address]);
  if (versions.size > 1)
    findings.risky(
      `The nodes run different versions of Nuthatch: ${[...versions].map(([version, of]) => `${version || 'unknown'} (${of.join(', ')})`).join('; ')}`,
      'Upgrade the nodes to the newest version, one at a time. Run `nuthatch cluster failover` before you stop a primary',
    );
  // Releases may differ although their version numbers do not.
  const older = olderRelease(topology);
  if (versions.size <= 1 && older !== undefined) findings.risky(older.waitingFor, older.remedy);
  const behind = here.filter(
    ({ status }) => status.clusterId === topology.clusterId && status.version < topology.version,
  );
  if (behind.length > 0)
    findings.risky(
      `The cluster topology is at version ${topology.version}, but ${behind.map(({ address, status }) => `${address} still has version ${status.version}`).join(', and ')}`,
      'Run this command again in a few seconds. If nothing has changed, check that each node listed here can reach the bus ports of the voters',
    );
}

type KeyOf = (node: TopologyNode) => string;

/** Returns the failure domains to check: hosts, and also zones if any node has a zone. */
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

function answering(topology: Topology, reports: readonly NodeReport[]): TopologyNode[] {
  return nodesOf(
    topology,
    reports.flatMap(({ status }) => status?.node ?? []),
  );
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
    return `${paint.good('ok')}  No problems or risks were found on ${counted(nodeCount, 'node')}.\n`;
  const parts = findings.map(({ level, what, remedy }) => {
    const text = wrapped(`${what}.`, columns, INDENT, `${level}  `);
    const color = level === 'wrong' ? paint.bad : paint.warn;
    return `${color(level)}${text.slice(level.length)}\n${paint.dim(wrapped(`${remedy}.`, columns, INDENT, INDENT))}\n`;
  });
  return parts.join('\n');
}

/** Returns the paragraph that follows the findings. */
export function forecastText(forecast: MissForecast | undefined, columns: number): string {
  return forecast === undefined ? '' : `\n${wrapped(forecast.sentences.join(' '), columns, '')}\n`;
}
