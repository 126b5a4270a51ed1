/**
 * A node in a cluster where the test decides topology, lease and the progress of replicas.
 *
 *   p (this node, unless the test says otherwise)   shard 1, slots 0 to 8191    replica r
 *   q                                               shard 2, slots 8192 to 16383
 *
 * The replication offset is the number of executed commands that may change data. `foo` and `{foo}...` belong to q,
 * `bar` and `{bar}...` to p.
 */

import { byteString } from '../../base/index.js';
import type { TagChange } from '../../cluster/index.js';
import {
  type NodeLife,
  type Replica,
  type Shard,
  type SlotSpan,
  type Topology,
  type TopologyNode,
  topologyDefaults,
} from '../../topology/index.js';
import { Trait } from '../command-facts/command-traits.js';
import type { NodeOptions } from '../config/options.js';
import type { NodeRuntime } from '../node-runtime.js';
import type { Publication } from '../pubsub/publication-codec.js';
import { resp3, type TestClient, type TestNode, withNode } from '../test-client.testkit.js';
import type { ClusterMember, Follower, MemberListener } from './cluster-member.js';

export function clusterNode(node: string, port: number): TopologyNode {
  return {
    node,
    incarnation: '1-a',
    host: '127.0.0.1',
    port,
    busPort: port + 10_000,
    zone: '',
    holdsData: true,
  };
}

export const p = clusterNode('n-p', 7001);
export const q = clusterNode('n-q', 7002);
export const r = clusterNode('n-r', 7003);

/** Two shards, the first with a replica. */
export function twoShards(
  first: Partial<Shard> = {},
  version = 1,
  [primary, other, copy]: readonly [TopologyNode, TopologyNode, TopologyNode] = [p, q, r],
): Topology {
  const shard = (id: number, { node, incarnation }: TopologyNode): Shard => ({
    id,
    weight: 1,
    epoch: 1,
    beganEpoch: 1,
    syncVersion: 1,
    primary: { node, incarnation },
    replicas: [],
    vnodes: [id],
  });
  const replica = { node: copy.node, incarnation: copy.incarnation, isInSync: true };
  return {
    clusterId: 'test',
    version,
    ...topologyDefaults,
    replicasPerShard: 1,
    voters: [p.node],
    previousVoters: [p.node],
    voterVersion: 1,
    nodes: [primary, other, copy],
    shards: [{ ...shard(1, primary), replicas: [replica], ...first }, shard(2, other)],
    slots: [
      { first: 0, last: 8191, shard: 1 },
      { first: 8192, last: 16383, shard: 2 },
    ],
  };
}

export class FakeMember implements ClusterMember {
  readonly self: TopologyNode;
  topology: Topology | undefined;
  role: ClusterMember['role'] = 'primary';
  shard: ClusterMember['shard'] = { id: 1, epoch: 1 };
  deadNodes: ReadonlySet<string> = new Set();
  hasLease = true;
  hasSilentReplicas = false;
  isFull = false;
  isStaleForMs = 0;
  mayReadExactly = false;
  isGivingSlots = false;
  readonly tagChanges: TagChange[] = [];
  arriving: readonly SlotSpan[] | undefined;
  /** Undefined: writes are confirmed at once. */
  confirmedUpTo: number | undefined;
  followers: Follower[] = [];
  listener: MemberListener = { confirmed() {}, hasRoom() {}, changed() {} };
  /** Channels and messages sent to the other nodes. */
  readonly forwarded: [channel: string, message: string][] = [];
  /** Number of lease checks. */
  leaseChecks = 0;
  /** Number of staleness checks. */
  staleChecks = 0;
  readonly #node: NodeRuntime;

  constructor(node: NodeRuntime, self: TopologyNode, topology: Topology | undefined) {
    this.#node = node;
    this.self = self;
    this.topology = topology;
  }

  setInEvent(): void {}

  tagChanged(change: TagChange): void {
    this.tagChanges.push(change);
  }

  arrivingSlots(): readonly SlotSpan[] | undefined {
    return this.arriving;
  }

  holdsLease(): boolean {
    this.leaseChecks++;
    return this.role === 'primary' && this.hasLease;
  }

  writeProblem(): 'lease' | 'replicas' | undefined {
    if (!this.holdsLease()) return 'lease';
    return this.hasSilentReplicas ? 'replicas' : undefined;
  }

  staleMs(): number {
    this.staleChecks++;
    return this.isStaleForMs;
  }

  hasReadLease(): boolean {
    return this.role === 'replica' && this.mayReadExactly;
  }

  get offset(): number {
    let count = 0;
    for (const command of this.#node.commands.list) {
      if ((command.flags & (Trait.CHANGES | Trait.MAY_TAKE_AWAY)) !== 0) count += command.calls;
    }
    return count;
  }

  get confirmed(): number {
    return this.confirmedUpTo ?? this.offset;
  }

  flushSoon(): void {}

  onNodeTick(): void {}

  forward({ block, channelAt, channelLength, messageAt, messageLength }: Publication): void {
    this.forwarded.push([
      byteString(block, channelAt, channelLength),
      byteString(block, messageAt, messageLength),
    ]);
  }

  /** All replicas have the writes so far, or up to an offset. */
  confirm(offset = this.offset): void {
    this.confirmedUpTo = offset;
    this.listener.confirmed();
  }

  loseLease(): void {
    this.hasLease = false;
    this.isStaleForMs = 1;
    this.listener.changed();
  }

  become(role: ClusterMember['role'], epoch: number, topology: Topology | undefined = this.topology): void {
    this.role = role;
    this.shard = role === 'none' ? undefined : { id: 1, epoch };
    this.topology = topology;
    this.listener.changed();
  }
}

export interface MemberNode extends TestNode {
  readonly member: FakeMember;
}

/** Runs the body of a test with such a node. */
export async function withMember(
  options: NodeOptions & {
    self?: TopologyNode;
    topology?: Topology | undefined;
    role?: ClusterMember['role'];
  },
  body: (node: MemberNode) => Promise<void>,
): Promise<void> {
  const { self = p, role = self.node === r.node ? 'replica' : 'primary', ...others } = options;
  const topology = 'topology' in options ? options.topology : twoShards();
  const { topology: _, ...nodeOptions } = others;
  let member: FakeMember | undefined;
  const prepare = (inside: NodeRuntime): void => {
    member = new FakeMember(inside, self, topology);
    member.role = role;
    inside.enterCluster(member);
  };
  await withNode(nodeOptions, (node) => body({ ...node, member: member as FakeMember }), prepare);
}

// Replies, and parts of a topology.
export const OK = '+OK\r\n';
export const error = (text: string): string => `-${text}\r\n`;
export const moved = (slot: number, port: number): string => `-MOVED ${slot} 127.0.0.1:${port}\r\n`;
export const lifeOf = ({ node, incarnation }: TopologyNode): NodeLife => ({ node, incarnation });
export const inSync = (node: TopologyNode): Replica => ({ ...lifeOf(node), isInSync: true });

/** The client, with tracking switched on. */
export async function tracker(client: TestClient): Promise<TestClient> {
  await resp3(client);
  await client.exchange('CLIENT TRACKING ON', OK);
  return client;
}
