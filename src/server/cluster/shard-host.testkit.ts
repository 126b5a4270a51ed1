/** A ShardHost with a fake agent: the test sends it topologies, leases and messages, and sees what it sends. */
import type { ReplicationMessage } from '../../cluster/index.js';
import type { NodeLife, Topology, TopologyChange, TopologyNode } from '../../topology/index.js';
import type { Log, NodeOptions } from '../config/options.js';
import type { NodeRuntime } from '../node-runtime.js';
import { LeaseReader } from './agent/main/lease-reader.js';
import { newSharedMemory, SharedState } from './agent/shared-state.js';
import { hostClocks } from './host-clocks.js';
import type { EffectGroup } from './replication/effects.js';
import { encodeReplication, ReplicationDecoder } from './replication/replication-codec.js';
import { nodeOf } from './replication/stores.testkit.js';
import { type ShardAgent, ShardHost, type ShardStreams } from './shard-host.js';

const MEMORY_BYTES = 32 * 2 ** 20;
/** Longer than a test takes. */
const LEASE_MS = 600_000;

type Message = ReplicationMessage<EffectGroup>;

class FakeAgent implements ShardAgent, ShardStreams {
  onSilent: ShardAgent['onSilent'] = () => {};
  readonly lookUp: ShardAgent['lookUp'] = async () => [];
  readonly self: TopologyNode;
  topology: Topology | undefined;
  readonly deadNodes: ReadonlySet<never> = new Set();
  readonly failedNodes: ReadonlySet<never> = new Set();
  readonly lease: LeaseReader;
  readonly log: Log;
  readonly sent: Message[] = [];
  readonly wanted: TopologyChange[] = [];
  onTopology: ShardAgent['onTopology'] = () => {};
  onDeadNodes: ShardAgent['onDeadNodes'] = () => {};
  onReplication: ShardStreams['onReplication'] = () => {};
  onReplicationProgress: ShardStreams['onReplicationProgress'] = () => {};
  onPublications: ShardStreams['onPublications'] = () => () => true;
  onPublicationsDropped: ShardStreams['onPublicationsDropped'] = () => {};
  onDeath: ShardAgent['onDeath'] = () => {};
  /** Published batches, with the nodes they go to. */
  readonly published: [to: readonly string[], batch: Uint8Array][] = [];
  declare readonly bus: never;
  isInEvent = false;
  readonly #decoder = new ReplicationDecoder();

  constructor(self: TopologyNode, shared: SharedState, log: Log) {
    this.self = self;
    this.log = log;
    this.lease = new LeaseReader(shared, hostClocks);
  }

  setSecurity(): void {}

  async recover(): Promise<undefined> {}

  alive(): void {}

  setInEvent(isInEvent: boolean): void {
    this.isInEvent = isInEvent;
  }

  room(length: number): Uint8Array {
    return new Uint8Array(length);
  }

  tick(): void {}

  sendReplication(_to: string, message: Uint8Array): void {
    this.sent.push(this.#decoder.decode(message));
  }

  sendPublications(to: readonly string[], batch: Uint8Array): void {
    this.published.push([to, batch]);
  }

  async propose(changes: readonly TopologyChange[]): ReturnType<ShardAgent['propose']> {
    this.wanted.push(...changes);
    return { kind: 'unknown', why: 'nobody is asked' };
  }

  async begin(): Promise<undefined> {}

  async release(): Promise<void> {}

  async status(): ReturnType<ShardAgent['status']> {
    throw new Error('the fake agent has no status');
  }

  async close(): Promise<void> {}

  async kill(): Promise<void> {}
}

export class HostedNode {
  readonly node: NodeRuntime;
  readonly member: ShardHost;
  readonly agent: FakeAgent;
  readonly #worker: SharedState;

  constructor(self: TopologyNode, options: NodeOptions = {}) {
    const memory = newSharedMemory();
    this.#worker = new SharedState(memory);
    this.node = nodeOf(MEMORY_BYTES, options);
    this.agent = new FakeAgent(self, new SharedState(memory), this.node.log);
    this.member = new ShardHost(this.node, this.agent, this.agent);
    this.node.enterCluster(this.member);
  }

  /** Oldest first. */
  get sent(): readonly Message[] {
    return this.agent.sent;
  }

  /** Proposed changes, which are never accepted. */
  get wanted(): readonly TopologyChange[] {
    return this.agent.wanted;
  }

  learn(topology: Topology): void {
    this.agent.topology = topology;
    this.agent.onTopology(topology);
  }

  /** Valid until a call with undefined. */
  grant(of: { readonly shard: number; readonly epoch: number } | undefined): void {
    const deadlineMs = hostClocks().monotonicMs + LEASE_MS;
    this.#worker.writeLease(of && { ...of, deadlineMs }, this.#worker.jumps);
  }

  hear(from: NodeLife, message: Message): void {
    this.agent.onReplication(from, encodeReplication(message));
  }
}
