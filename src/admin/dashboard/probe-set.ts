/**
 * Keeps one probe for each node of a cluster, and the newest topology. It begins with the nodes that the user named,
 * and follows the cluster as nodes join and leave, so it keeps working when the named nodes fail.
 */
import type { NodeId, Topology } from '../../topology/index.js';
import type { Access } from '../connection/node-client.js';
import { compareAddresses } from '../text/wording.js';
import {
  addressesIn,
  type ClusterView,
  isNewer,
  type NodeReport,
  primariesOf,
  primaryOfKey,
  silentReport,
} from '../view/cluster-view.js';
import { NodeProbe, type PollScope } from './node-probe.js';
import type { NodeReading } from './node-reading.js';

/** A poll waits this long for replies. Later ones are used by the next poll, so a hung node holds nothing up. */
const PATIENCE_MS = 200;
/** The status of the named node reveals the topology, and the topology reveals the other nodes. */
const MAX_PASSES = 3;
/** This many nodes are asked whether the topology has changed. One would not be enough, because it may hang. */
const GLANCED_NODES = 2;

export interface Member {
  /** The address that the node announces. The probe may reach it under another one. */
  readonly address: string;
  readonly probe: NodeProbe;
}

export class ProbeSet {
  topology: Topology | undefined;
  members: ReadonlyMap<NodeId, Member> = new Map();
  /** The probes of the nodes that the user named. They are never removed. */
  readonly named: readonly NodeProbe[];
  readonly #probes = new Map<string, NodeProbe>();
  readonly #create: (address: string) => NodeProbe;
  #isClosed = false;

  constructor(addresses: readonly string[], access: () => Access, onChange: () => void) {
    this.#create = (address) => new NodeProbe(address, access, onChange);
    this.named = addresses.map((address) => this.#probeOf(address));
  }

  get all(): NodeProbe[] {
    return [...this.#probes.values()];
  }

  /** The probes of the cluster's nodes, or those of the named nodes if there is no cluster. */
  get nodes(): readonly NodeProbe[] {
    if (this.members.size === 0) return this.named;
    return [...new Set(Array.from(this.members.values(), ({ probe }) => probe))];
  }

  /** The named node, if it is a standalone node that answers. */
  get standalone(): NodeProbe | undefined {
    return this.members.size > 0 ? undefined : this.named.find(({ isAnswering }) => isAnswering);
  }

  primaryOf(key: string): NodeProbe | undefined {
    if (this.topology === undefined) return this.standalone;
    const primary = primaryOfKey(this.topology, key);
    return primary === undefined ? undefined : this.members.get(primary)?.probe;
  }

  /** The primaries that answer and own slots, or the standalone node. */
  get primaries(): NodeProbe[] {
    if (this.topology === undefined) return this.standalone?.report ? [] : [this.standalone ?? []].flat();
    const reports = primariesOf(this.view());
    return reports.flatMap((report) => (report?.status && this.members.get(report.node)?.probe) || []);
  }

  /** Polls all nodes. If it learns of a new topology or of new nodes, it polls again, so that the statuses match them. */
  async poll(scope: PollScope): Promise<void> {
    for (let pass = 0; pass < MAX_PASSES; pass++) {
      const [topology, polled] = [this.topology, this.all];
      await patiently(Promise.all(polled.map((probe) => probe.poll(pass === 0 ? scope : 'status'))));
      await patiently(this.#updateTopology());
      if (this.#isClosed) return;
      this.#updateMembers();
      if (topology === this.topology && this.all.every((probe) => polled.includes(probe))) return;
    }
  }

  glance(): void {
    const answering = this.all.filter(({ isAnswering }) => isAnswering);
    for (const probe of answering.slice(0, GLANCED_NODES)) void probe.glance();
  }

  /** Leaves out the nodes whose first poll is still in flight. */
  view(): ClusterView {
    const nodes = [...this.members].flatMap(([node, { address, probe }]): NodeReport[] => {
      const { report, failure, reading } = probe;
      if (report?.node === node) {
        const maxMemoryBytes = reading?.counts?.maxBytes;
        return [
          { ...report, address, eviction: reading?.eviction, infoFields: reading?.info, maxMemoryBytes },
        ];
      }
      if (probe.isNew) return [];
      const silent = silentReport(
        node,
        address,
        failure ?? { kind: 'other-node', brief: 'a different node now has this address' },
      );
      return [{ ...silent, infoFields: restartFields(probe.lastReading) }];
    });
    return { topology: this.topology, nodes: nodes.sort((a, b) => compareAddresses(a.address, b.address)) };
  }

  close(): void {
    this.#isClosed = true;
    for (const probe of this.#probes.values()) probe.close();
  }

  /** Returns the probes whose nodes belong to the cluster. Without a topology, the named nodes decide which that is. */
  #insiders(): NodeProbe[] {
    if (this.topology === undefined) {
      const answering = this.all.filter(({ report }) => report !== undefined);
      return this.named.some(({ isAnswering, report }) => isAnswering && !report) ? [] : answering;
    }
    return this.all.filter(({ report }) => report?.status?.clusterId === this.topology?.clusterId);
  }

  async #updateTopology(): Promise<void> {
    // The cluster has been replaced by another one, or by a standalone node.
    if (this.#insiders().length === 0 && this.named.some(({ isAnswering }) => isAnswering))
      this.topology = undefined;
    const versionOf = ({ report }: NodeProbe): number => report?.status?.version ?? 0;
    const [newest] = this.#insiders().sort((a, b) => versionOf(b) - versionOf(a));
    if (newest === undefined || versionOf(newest) <= (this.topology?.version ?? 0)) return;
    const topology = await newest.topology();
    if (isNewer(topology, this.topology)) this.topology = topology;
  }

  #updateMembers(): void {
    const [insider] = this.#insiders();
    if (insider === undefined && !this.named.some(({ isAnswering }) => isAnswering)) return;
    const members = new Map<NodeId, Member>();
    for (const [node, address] of addressesIn(this.topology, insider?.report?.status)) {
      const named = this.named.find(({ report }) => report?.node === node);
      members.set(node, { address, probe: named ?? this.#probeOf(address) });
    }
    this.members = members;
    const needed = new Set([...this.named, ...Array.from(members.values(), ({ probe }) => probe)]);
    for (const probe of this.all.filter((one) => !needed.has(one))) {
      probe.close();
      this.#probes.delete(probe.address);
    }
  }

  #probeOf(address: string): NodeProbe {
    const probe = this.#probes.get(address) ?? this.#create(address);
    this.#probes.set(address, probe);
    return probe;
  }
}

/** A node in a crash loop is down most of the time, so what it last said about its restarts is carried forward. */
function restartFields(last: NodeReading | undefined): ReadonlyMap<string, string> | undefined {
  if (last === undefined) return undefined;
  const seconds = Number(last.info.get('uptime_in_seconds')) + (performance.now() - last.atMs) / 1000;
  return new Map([
    ['supervisor_restarts', last.info.get('supervisor_restarts') ?? '0'],
    ['uptime_in_seconds', String(seconds)],
  ]);
}

/** Waits for `work`, but no longer than PATIENCE_MS. */
function patiently(work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, PATIENCE_MS);
    void work.then(() => {
      clearTimeout(timer);
      resolve();
    });
  });
}
