/**
 * Describes the state of a cluster once, and derives from it both what the doctor finds and what Prometheus scrapes.
 * The nodes are not started, but INFO, the readiness and the metrics come from the product's own code.
 */
import { Block } from '#layers/base';
import type { ClusterStatus, HostReport } from '#layers/server';
import type { Topology, TopologyNode } from '#layers/topology';
import { examine } from '#src/admin/doctor/doctor.js';
import type { FindingKind } from '#src/admin/doctor/finding.js';
import { NODE_SECTIONS } from '#src/admin/doctor/node-findings.js';
import { summarize } from '#src/admin/view/cluster-summary.js';
import type { NodeReport } from '#src/admin/view/cluster-view.js';
import {
  nodesNamed,
  topologyOf,
  type ViewChanges,
  viewOf,
  wellStatus,
} from '#src/admin/view/fake-cluster.testkit.js';
import type { Gate } from '#src/server/cluster/serving/gate.js';
import { TopologyView } from '#src/server/cluster/serving/topology-view.js';
import { resolve } from '#src/server/config/options.js';
import { MetricsPage } from '#src/server/http/metrics-page.js';
import { Readiness } from '#src/server/http/readiness.js';
import { NodeRuntime } from '#src/server/node-runtime.js';
import { EMPTY_HOST_REPORT } from '#src/server/observe/host-report.js';
import { infoSections, type SectionName } from '#src/server/observe/info-sections.js';
import { prefixReport } from '#src/server/observe/prefixes.js';
import { parseMetrics } from '../harness/http-pages.js';

/** Nodes 1 to 3 are the primaries, 4 to 6 the replicas, and 1 to 5 the voters. */
export const nodes = nodesNamed(6);
export const topology = topologyOf({ shards: 3, replicas: 1, nodes });
export const NOW_MS = Date.UTC(2100);

export interface NodeChanges {
  readonly host?: Partial<HostReport>;
  readonly password?: string;
  readonly eviction?: 's3fifo' | 'volatile-lru';
  readonly memoryBytes?: number;
  /** A certificate with its chain. */
  readonly cert?: string;
  readonly announceHost?: string;
  /** A number that differs for each start of the process. */
  readonly start?: number;
  readonly promotions?: number;
  readonly stoppedScripts?: number;
  readonly evictedSets?: number;
  readonly outOfMemoryWrites?: number;
  readonly fullCollectionWrites?: number;
  readonly isFlooded?: boolean;
  readonly unsupported?: string;
  /** A client that has just delayed deletes. */
  readonly delaying?: { readonly address: string; readonly totalMs: number };
}

/** Whatever is left out is as in a healthy cluster. Nodes are numbered from 1. */
export interface State extends ViewChanges {
  /** It is null before the cluster has been created. */
  readonly topology?: Topology | null;
  readonly nodes?: readonly TopologyNode[];
  readonly has?: Readonly<Record<number, NodeChanges>>;
  /** The nodes that are running, but that the other nodes consider dead. */
  readonly cutOff?: readonly number[];
  readonly nowMs?: number;
}

export interface Observed {
  readonly kinds: readonly FindingKind[];
  /** The value of each series. Times are relative to the time of the state. */
  readonly samples: ReadonlyMap<string, number>;
}

export function observe(state: State): Observed {
  const current = state.topology === null ? undefined : (state.topology ?? topology);
  const all = state.nodes ?? current?.nodes ?? nodes;
  const dead = new Set([...(state.away ?? []), ...(state.cutOff ?? [])].map((i) => all[i - 1].node));
  const samples = new Map<string, number>();
  const reports = viewOf(current, all, state).nodes.map((report, at): NodeReport => {
    const labels = `job="nuthatch",instance="node-${at + 1}"`;
    samples.set(`up{${labels}}`, Number(report.status !== undefined));
    if (report.status === undefined) return report;
    const members = report.status.members.filter(({ node }) => !dead.has(node));
    const status = { ...report.status, members };
    const changes = state.has?.[at + 1] ?? {};
    const nowMs = state.nowMs ?? NOW_MS;
    const node = runtimeOf(changes, nowMs + report.skewMs);
    const known = status.clusterId === undefined ? undefined : current;
    const view = known && new TopologyView({ ...known, version: status.version }, all[at], dead);
    node.gate = gateOf(view, all[at], status, changes);
    // The node has been ready before, so only its own state counts.
    const asked = { port: 1, gate: undefined as Gate | undefined };
    const readiness = new Readiness(asked);
    asked.gate = gateOf(
      new TopologyView(topology, nodes[0], new Set()),
      nodes[0],
      wellStatus(nodes[0], topology),
      {},
    );
    readiness.verdict();
    asked.gate = node.gate;
    const { isReady } = readiness.verdict();
    const page = new MetricsPage(node, () => ({ isReady, status })).text();
    for (const [series, value] of Object.entries(parseMetrics(page))) {
      const [, name, own] = /^(\w+)\{?(.*?)\}?$/.exec(series) as RegExpExecArray;
      // All nodes of this process have the same version and start time.
      const others = name === 'nuthatch_node_info' ? `version="${status.nuthatch}"` : own;
      const isTime = /_(time|timestamp)_seconds$/.test(name);
      const shown =
        name === 'process_start_time_seconds' ? (changes.start ?? 0) : isTime ? value - nowMs / 1000 : value;
      samples.set(`${name}{${labels}${others && `,${others}`}}`, shown);
    }
    const fields = (NODE_SECTIONS as SectionName[]).flatMap((name) =>
      Object.entries(infoSections[name](node, node.users.default)),
    );
    return {
      ...report,
      status,
      infoFields: new Map(fields.map(([name, value]) => [name, String(value)])),
      maxMemoryBytes: node.store.maxBytes,
      users: changes.password ?? '',
      eviction: { policy: node.store.eviction, canEstimate: true, estimate: undefined },
    };
  });
  const view = { topology: current, nodes: reports };
  return { kinds: examine(view, summarize(view)).map(({ kind }) => kind), samples };
}

function runtimeOf(changes: NodeChanges, wallMs: number): NodeRuntime {
  const { password = '', eviction = 'lru', memoryBytes = 4 * 2 ** 20, cert, announceHost } = changes;
  const options = resolve({ password, eviction, clock: { wallMs: () => wallMs, monotonicMs: () => 0 } });
  const node = new NodeRuntime(options, memoryBytes);
  node.hostReport = () => ({ ...EMPTY_HOST_REPORT, ...changes.host });
  node.stats.stoppedScripts = changes.stoppedScripts ?? 0;
  node.stats.evictedSets = changes.evictedSets ?? 0;
  node.stats.outOfMemoryWrites = changes.outOfMemoryWrites ?? 0;
  node.stats.fullCollectionWrites = changes.fullCollectionWrites ?? 0;
  for (let i = 0; changes.isFlooded && i < 100; i++) {
    const key = `${i < 10 ? 'shop' : 'batch'}:${i}`;
    node.store.set(0, Block.of(key), 0, key.length, Block.ofLength(100_000), 0, 100_000, 0);
  }
  while (prefixReport(node)?.sample === 'missing') node.store.prefixes?.refreshSome();
  if (changes.unsupported !== undefined) node.stats.unsupportedCommands.set(changes.unsupported, 1);
  if (changes.delaying !== undefined) {
    const client = { id: 1, name: 'web', delays: 1, lastDelayMs: 0, ...changes.delaying };
    Object.defineProperty(node.deleteDelays, 'clients', { value: [client] });
  }
  const { cluster } = resolve({
    cluster: { dataFolder: 'unused', secret: 's'.repeat(32), ...(announceHost && { announceHost }) },
  });
  node.currentOptions = { ...options, cluster, tls: cert === undefined ? undefined : { cert, key: '' } };
  return node;
}

function gateOf(
  view: TopologyView | undefined,
  self: TopologyNode,
  { copy }: ClusterStatus,
  changes: NodeChanges,
): Gate {
  const holdsLease = (): boolean => (copy?.leaseLeftMs ?? 0) > 0;
  const member = {
    self,
    role: copy?.role ?? 'none',
    shard: copy && { id: copy.shard },
    followers: copy?.followers ?? [],
    holdsLease,
    writeProblem: () => (holdsLease() ? undefined : 'lease'),
  };
  const promotions = changes.promotions ?? 0;
  return { view, member, promotions, isCaughtUp: true, copyReads: { keyCount: 0 } } as unknown as Gate;
}
