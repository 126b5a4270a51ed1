/**
 * Derives the state of a cluster, of its shards and of its nodes from the replies of the nodes. The states are:
 *
 *   ok         Every shard accepts writes and has all of its replicas in sync.
 *   degraded   No shard is known to reject writes, but a copy or a node is missing, or a disk cannot be written.
 *   down       A shard does not accept writes, or no node has received the topology since it started.
 *   not begun  No cluster has been created yet.
 *
 * A shard without slots holds no keys, so it does not count. A resize makes the state degraded only if it is held up.
 */
import { addressText, SLOT_COUNT } from '../../base/index.js';
import {
  isQuorum,
  isSameLife,
  type NodeId,
  type NodeLife,
  type Shard,
  type SlotRange,
  type Topology,
} from '../../topology/index.js';
import type { FailureKind } from '../connection/node-errors.js';
import { counted } from '../text/wording.js';
import type { ClusterView, NodeReport } from './cluster-view.js';
import { COMMAND, type Observer } from './observer.js';
import { isHandingSlotsOver, type ResizeSummary, summarizeResize } from './resize-summary.js';

export interface ClusterSummary {
  readonly state: 'ok' | 'degraded' | 'down' | 'not begun';
  /** The `text` of each fault. */
  readonly reasons: readonly string[];
  /** The faults that keep the state from being "ok". */
  readonly faults: readonly Fault[];
  readonly clusterId: string | undefined;
  readonly version: number;
  readonly term: number;
  readonly leader: NodeId | undefined;
  readonly replicasPerShard: number;
  readonly shards: readonly ShardSummary[];
  readonly nodes: readonly NodeSummary[];
  /** It is undefined unless shards are being added or removed. */
  readonly resize: ResizeSummary | undefined;
}

/** `text` is a clause without a capital letter or a full stop. */
export type Fault = { readonly text: string } & (
  | {
      readonly kind: 'no-primary' | 'rejects-writes' | 'writes-unknown' | 'replica-missing';
      readonly shard: number;
    }
  | { readonly kind: 'node-silent' | 'node-cut-off' | 'disk-not-writable'; readonly node: NodeId }
  | { readonly kind: 'no-majority' | 'no-majority-since-start' | 'resize-held-up' }
);

export interface ShardSummary {
  readonly id: number;
  readonly epoch: number;
  readonly slotCount: number;
  /** The shard's fraction of all slots, from 0 to 1. */
  readonly share: number;
  readonly slots: readonly SlotRange[];
  /**
   * Whether the shard accepts writes. This is 'unknown' if its primary does not answer but is not known to be dead. It
   * is 'paused' for a moment while the primary hands slots over, which is no fault.
   */
  readonly writes: 'yes' | 'no' | 'unknown' | 'paused';
  readonly primary: CopySummary | undefined;
  readonly replicas: readonly CopySummary[];
}

export interface CopySummary {
  readonly node: NodeId;
  readonly address: string;
  /** True if the node answers and has not restarted since it became a copy of this shard. */
  readonly isHere: boolean;
  readonly isInSync: boolean;
  /** How far a replica is behind its primary. */
  readonly lagMs: number | undefined;
  readonly offset: number | undefined;
}

export interface NodeSummary {
  readonly node: NodeId;
  readonly address: string;
  readonly part: 'primary' | 'replica' | 'witness' | 'spare' | 'stranger';
  readonly shard: number | undefined;
  readonly zone: string;
  /** The ports of the nodes that were started together with this one, if it runs under `start --processes`. */
  readonly machinePorts: readonly number[];
  readonly isVoter: boolean;
  readonly isLeader: boolean;
  readonly isHere: boolean;
  readonly problem: string | undefined;
  readonly problemKind: FailureKind | undefined;
  readonly nuthatch: string | undefined;
  readonly skewMs: number | undefined;
}

export function summarize(view: ClusterView, observer: Observer = COMMAND): ClusterSummary {
  const { topology, nodes } = view;
  const reports = new Map(nodes.map((report) => [report.node, report]));
  const term = Math.max(0, ...nodes.map(({ status }) => status?.term ?? 0));
  const leader = nodes.find(({ status }) => status?.role === 'leader' && status.term === term)?.node;
  const shards = topology?.shards.map((shard) => shardSummary(shard, topology, reports)) ?? [];
  const serving = shards.filter(({ slotCount }) => slotCount > 0);
  const faults: Fault[] =
    topology === undefined ? [] : serving.flatMap((shard) => shardFaults(shard, topology));
  if (lostVoters(view).length > 0)
    faults.unshift({ kind: 'no-majority', text: 'a majority of the voters does not answer' });
  for (const report of nodes) faults.push(...nodeFaults(report, view, observer));
  const clusterId = topology?.clusterId ?? nodes.find(({ status }) => status?.clusterId)?.status?.clusterId;
  if (topology === undefined && clusterId !== undefined)
    faults.push({
      kind: 'no-majority-since-start',
      text: 'the reachable nodes have had no contact with a majority of the voters since startup',
    });
  const cluster = { leader, shards, nodes: nodes.map((report) => nodeSummary(report, topology, leader)) };
  const resize = topology && summarizeResize(topology, nodes, cluster);
  if (resize?.remedy !== undefined)
    faults.push({ kind: 'resize-held-up', text: 'the move of slots is held up' });
  return {
    state: stateOf(clusterId, serving, faults),
    reasons: faults.map(({ text }) => text),
    faults,
    clusterId,
    version: topology?.version ?? 0,
    term,
    replicasPerShard: topology?.replicasPerShard ?? 0,
    ...cluster,
    resize,
  };
}

interface Asked {
  readonly node: NodeId;
  readonly problemKind?: FailureKind | undefined;
}

/**
 * Returns false if a node is cut off from the other nodes. That can happen even though it answers this command, for
 * example if it has a different cluster secret or its bus port is blocked.
 */
export function isReached(asked: Asked, nodes: readonly NodeReport[]): boolean {
  const isAlone = !nodes.some(({ node, status }) => node !== asked.node && status !== undefined);
  return isAlone || isAliveToOthers(asked, nodes);
}

/**
 * Says who cannot reach a member that answers this command, or returns undefined if it is not cut off. The voters are asked
 * too, because the nodes on one side of a partition, such as those of one machine, still reach each other.
 */
export function cutOffFrom(asked: Asked, { topology, nodes }: ClusterView): 'all' | 'voters' | undefined {
  if (!isReached(asked, nodes)) return 'all';
  const voters = nodes.filter(({ node, status }) => status !== undefined && topology?.voters.includes(node));
  const missing = voters.filter(({ status }) =>
    status?.members.some(({ node, state }) => node === asked.node && (state === 'dead' || state === 'left')),
  );
  return 2 * missing.length > voters.length ? 'voters' : undefined;
}

/**
 * Returns true if another node considers this node alive, with some exceptions. If our connection was refused, the node
 * is down, and the others have just not noticed yet. If our connection timed out and only one other node answers, that
 * node is not believed, because it may be cut off itself. Nor are nodes without a majority, which take up to minutes to
 * declare the others dead.
 */
export function isAliveToOthers({ node, problemKind }: Asked, nodes: readonly NodeReport[]): boolean {
  const others = nodes.filter((other) => other.node !== node && other.status !== undefined);
  if (problemKind === 'nothing-listens' || (problemKind === 'out-of-reach' && others.length < 2))
    return false;
  if ((problemKind === 'out-of-reach' || problemKind === 'no-answer') && lackMajority(others)) return false;
  return others.some(({ status }) =>
    status?.members.some((one) => one.node === node && (one.state === 'alive' || one.state === 'suspect')),
  );
}

/** Returns whether these nodes show that they have no majority: one misses a leader or a write lease, and none has one. */
function lackMajority(nodes: readonly NodeReport[]): boolean {
  const statuses = nodes.flatMap(({ status }) => status ?? []);
  return (
    statuses.some(({ role, copy }) => role === 'asking' || copy?.role === 'primary') &&
    !statuses.some(({ role, copy }) => role === 'leader' || (copy?.leaseLeftMs ?? 0) > 0)
  );
}

/** Returns the voters that are down if the others are no majority, and otherwise an empty list. */
export function lostVoters({ topology, nodes }: ClusterView): NodeReport[] {
  if (topology === undefined) return [];
  const sets = [topology.voters, topology.previousVoters];
  const lost = nodes.filter((report) => sets.flat().includes(report.node) && isDown(report, nodes));
  return leavesQuorum(topology, lost) ? [] : lost;
}

/** Returns whether a majority of the voters is running, can be reached by the others, and can write to its disk. */
export function canVotersDecide({ topology, nodes }: ClusterView): boolean {
  const isOut = (report: NodeReport): boolean =>
    report.status === undefined
      ? isDown(report, nodes)
      : report.status.diskProblem !== undefined || cutOffFrom(report, { topology, nodes }) !== undefined;
  return topology !== undefined && leavesQuorum(topology, nodes.filter(isOut));
}

function isDown(report: NodeReport, nodes: readonly NodeReport[]): boolean {
  return report.status === undefined && !isAliveToOthers(report, nodes);
}

/** While the voters change, a quorum needs a majority of both the old and the new ones. */
function leavesQuorum({ voters, previousVoters }: Topology, out: readonly NodeReport[]): boolean {
  const left = [...voters, ...previousVoters].filter((id) => !out.some(({ node }) => node === id));
  return isQuorum(new Set(left), [voters, previousVoters]);
}

/** Returns the nodes that have announced their shutdown, and have not been started since. */
export function shutDownNodes({ topology, nodes }: ClusterView): Set<NodeId> {
  const incarnations = new Map(topology?.nodes.map(({ node, incarnation }) => [node, incarnation]));
  for (const { node, status } of nodes) if (status !== undefined) incarnations.set(node, status.incarnation);
  const shutDown = new Set<NodeId>();
  for (const { status } of nodes)
    for (const { node, state, incarnation } of status?.members ?? [])
      if (state === 'left' && incarnation === incarnations.get(node)) shutDown.add(node);
  return shutDown;
}

export function isNeeded(node: NodeId, { voters, shards }: Topology): boolean {
  return (
    voters.includes(node) ||
    shards.some(({ primary, replicas }) => [primary, ...replicas].some((copy) => copy?.node === node))
  );
}

function stateOf(
  clusterId: string | undefined,
  shards: readonly ShardSummary[],
  faults: readonly Fault[],
): ClusterSummary['state'] {
  if (clusterId === undefined) return 'not begun';
  if (shards.length === 0 || shards.some(({ writes }) => writes === 'no')) return 'down';
  return faults.length > 0 ? 'degraded' : 'ok';
}

function shardSummary(
  shard: Shard,
  topology: Topology,
  reports: ReadonlyMap<NodeId, NodeReport>,
): ShardSummary {
  const slots = topology.slots.filter((range) => range.shard === shard.id);
  const slotCount = slots.reduce((sum, { first, last }) => sum + last - first + 1, 0);
  const primary = shard.primary && reports.get(shard.primary.node)?.status;
  const followers = primary?.copy?.role === 'primary' ? primary.copy.followers : [];
  const copyOf = (life: NodeLife & { readonly isInSync: boolean }): CopySummary => {
    const report = reports.get(life.node);
    const follower = followers.find(({ node }) => node === life.node);
    const known = topology.nodes.find((one) => one.node === life.node);
    return {
      node: life.node,
      address: known === undefined ? life.node : addressText(known.host, known.port),
      isHere: report?.status !== undefined && isSameLife(report.status, life),
      isInSync: life.isInSync,
      // The offset is negative during the replica's full sync.
      lagMs: follower !== undefined && follower.offset >= 0 ? follower.lagMs : undefined,
      offset: follower?.offset ?? report?.status?.copy?.offset,
    };
  };
  return {
    id: shard.id,
    epoch: shard.epoch,
    slotCount,
    share: slotCount / SLOT_COUNT,
    slots,
    writes: writesOf(shard, topology, reports),
    primary: shard.primary && copyOf({ ...shard.primary, isInSync: true }),
    replicas: shard.replicas.map(copyOf),
  };
}

function writesOf(
  shard: Shard,
  topology: Topology,
  reports: ReadonlyMap<NodeId, NodeReport>,
): ShardSummary['writes'] {
  const { primary, epoch, id } = shard;
  if (primary === undefined) return 'no';
  const { status, problemKind } = reports.get(primary.node) ?? {};
  // The other nodes may never declare this primary dead: it may have left cleanly, or they may have restarted since.
  if (problemKind === 'nothing-listens') return 'no';
  if (status === undefined) {
    const members = [...reports.values()].flatMap((report) => report.status?.members ?? []);
    const isDead = members.some(({ node, state }) => node === primary.node && state === 'dead');
    return isDead ? 'no' : 'unknown';
  }
  const { copy } = status;
  const isPrimary = copy?.role === 'primary' && copy.shard === id && copy.epoch === epoch;
  if (isPrimary && copy.leaseLeftMs > 0) return 'yes';
  const hasLeader = [...reports.values()].some((report) => report.status?.role === 'leader');
  return hasLeader && isSameLife(status, primary) && isHandingSlotsOver(status, topology) ? 'paused' : 'no';
}

function shardFaults(
  { id: shard, primary, writes, replicas }: ShardSummary,
  { replicasPerShard }: Topology,
): Fault[] {
  const faults: Fault[] = [];
  if (primary === undefined)
    faults.push({ kind: 'no-primary', shard, text: `shard ${shard} has no primary` });
  else if (writes === 'no')
    faults.push({ kind: 'rejects-writes', shard, text: `shard ${shard} does not accept writes` });
  else if (writes === 'unknown')
    faults.push({
      kind: 'writes-unknown',
      shard,
      text: `it is not known whether shard ${shard} accepts writes`,
    });
  const inSync = replicas.filter(({ isInSync }) => isInSync).length;
  if (inSync < replicasPerShard) {
    const text = `shard ${shard} has ${inSync} of ${counted(replicasPerShard, 'replica')} in sync`;
    faults.push({ kind: 'replica-missing', shard, text });
  }
  return faults;
}

function nodeFaults(report: NodeReport, { topology, nodes }: ClusterView, observer: Observer): Fault[] {
  const { address, status, node } = report;
  const faults: Fault[] = [];
  const isMember = topology?.nodes.some((known) => known.node === node);
  if (topology !== undefined && status === undefined && isNeeded(node, topology)) {
    const text = `${address} does not answer${isAliveToOthers(report, nodes) ? ` ${observer.name}` : ''}`;
    faults.push({ kind: 'node-silent', node, text });
  }
  const from = status !== undefined && isMember ? cutOffFrom(report, { topology, nodes }) : undefined;
  if (from !== undefined) {
    const who = from === 'all' ? 'no other node can' : 'most voters cannot';
    faults.push({ kind: 'node-cut-off', node, text: `${who} reach ${address}` });
  }
  if (status?.diskProblem !== undefined)
    faults.push({ kind: 'disk-not-writable', node, text: `${address} cannot write to its data directory` });
  return faults;
}

function nodeSummary(
  report: NodeReport,
  topology: Topology | undefined,
  leader: NodeId | undefined,
): NodeSummary {
  const { node, status, address, problem, problemKind } = report;
  const known = topology?.nodes.find((one) => one.node === node);
  const led = topology?.shards.find(({ primary }) => primary?.node === node);
  const followed = topology?.shards.find(({ replicas }) => replicas.some((one) => one.node === node));
  const holdsData = known?.holdsData ?? status?.holdsData ?? true;
  const part = led ? 'primary' : followed ? 'replica' : !holdsData ? 'witness' : known ? 'spare' : 'stranger';
  return {
    node,
    address,
    part,
    shard: (led ?? followed)?.id,
    zone: known?.zone ?? status?.zone ?? '',
    machinePorts: status?.machinePorts ?? [],
    isVoter: topology?.voters.includes(node) ?? false,
    isLeader: node === leader,
    isHere: status !== undefined,
    problem,
    problemKind,
    nuthatch: status?.nuthatch,
    skewMs: status && report.skewMs,
  };
}
