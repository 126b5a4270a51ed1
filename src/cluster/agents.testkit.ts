/**
 * Agents on virtual time, with a network and disks that take no time. A test can therefore tell what happens by
 * messages alone (`settle`) from what has to wait for a timer (`run`).
 */
import assert from 'node:assert/strict';
import { Random } from '../base/index.js';
import { graceMs, type NodeId, newIncarnation, type Topology, type TopologyNode } from '../topology/index.js';
import type { AgentMessage, AgentOutbox, AgentState, ClockReading } from './agent-options.js';
import { ClusterAgent } from './cluster-agent.js';
import type { PreparedExitNotice } from './lease/exit-notice.js';
import { clusterOf, LEASE, nodeOf } from './topology.testkit.js';

export const TICK_MS = 50;
const SUPERVISOR = { node: 'supervisor', incarnation: '1-0' };

export class TestAgent {
  readonly self: TopologyNode;
  readonly agent: ClusterAgent;
  readonly outbox: AgentOutbox;
  disk: AgentState | undefined;

  constructor(world: AgentWorld, self: TopologyNode, saved: AgentState | undefined) {
    this.self = self;
    this.disk = saved;
    const send = (to: NodeId, message: AgentMessage) => world.send(this, to, message);
    this.outbox = {
      send,
      persist: (state, number) => {
        this.disk = state;
        world.soon(() => this.agent.persisted(number, world.reading, this.outbox));
      },
      sendAfterPersist: (_number, to, message) => world.soon(() => send(to, message)),
      note: () => {},
    };
    const random = new Random(world.random.uint32());
    this.agent = new ClusterAgent({ self, saved, random, seeds: ['n01:2'] }, world.reading);
  }
}

/** One shard with a copy on each of three nodes, all of which vote. At first, n01 is both primary and leader. */
export class AgentWorld {
  nowMs = 0;
  readonly random = new Random(1);
  /** The nodes that run and can be reached. */
  readonly nodes = new Map<NodeId, TestAgent>();
  readonly #events: (() => void)[] = [];

  constructor(leaseMs = LEASE.leaseMs) {
    const ids = ['n01', 'n02', 'n03'];
    const nodes = ids.map((id) => this.start(id, 1).self);
    const { shards, ...rest } = clusterOf(1, 2, 3);
    const [primary, ...replicas] = nodes.map(({ node, incarnation }) => ({ node, incarnation }));
    const shard = { ...shards[0]!, primary, replicas: replicas.map((one) => ({ ...one, isInSync: true })) };
    const first: Topology = { ...rest, nodes, shards: [shard], lease: { ...LEASE, leaseMs } };
    const { agent, outbox } = this.node('n01');
    this.run(4 * TICK_MS);
    agent.begin(first, this.reading, outbox);
    // Voters depose no primary for the grace period after they have learned who the voters are.
    this.run(graceMs(first.lease) + 4 * TICK_MS);
    assert.equal(this.writer, 'n01');
  }

  get reading(): ClockReading {
    return { monotonicMs: this.nowMs, wallMs: this.nowMs };
  }

  /** The reachable node that holds the write lease. */
  get writer(): NodeId | undefined {
    return [...this.nodes.values()].find(({ agent }) => agent.writableUntilMs > this.nowMs)?.self.node;
  }

  get leader(): NodeId | undefined {
    return [...this.nodes.values()].find(({ agent }) => agent.role === 'leader')?.self.node;
  }

  node(id: NodeId): TestAgent {
    return this.nodes.get(id) ?? assert.fail(`${id} is not running`);
  }

  start(id: NodeId, starts: number, saved?: AgentState): TestAgent {
    const one = new TestAgent(this, nodeOf(id, newIncarnation(starts, 1)), saved);
    this.nodes.set(id, one);
    return one;
  }

  /** Ends a node without telling anybody. Returns the notice that it had prepared for its supervisor. */
  kill(id: NodeId): PreparedExitNotice {
    const { agent } = this.node(id);
    this.nodes.delete(id);
    return agent.exitNotice ?? assert.fail(`${id} has no topology`);
  }

  /** Delivers an exit notice to one voter after the other, and settles after each. */
  notify({ clusterId, notice, voters }: PreparedExitNotice): void {
    for (const { node } of voters) {
      const to = this.nodes.get(node);
      to?.agent.receive(SUPERVISOR, clusterId, notice, this.reading, to.outbox);
      this.settle();
    }
  }

  send({ self, agent }: TestAgent, to: NodeId, message: AgentMessage): void {
    this.soon(() => {
      const receiver = this.nodes.get(to.replace(/^@|:2$/g, ''));
      receiver?.agent.receive(self, agent.clusterId, message, this.reading, receiver.outbox);
    });
  }

  soon(event: () => void): void {
    this.#events.push(event);
  }

  /** Delivers messages and completes disk writes until none is left. No time passes. */
  settle(): void {
    for (let event = this.#events.shift(); event !== undefined; event = this.#events.shift()) event();
  }

  run(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; ) {
      this.nowMs += TICK_MS;
      for (const { agent, outbox } of this.nodes.values()) {
        agent.tick(this.reading, outbox);
        this.settle();
      }
    }
  }

  /** Runs until the condition holds, and returns how long that took. */
  msUntil(condition: () => boolean): number {
    const sinceMs = this.nowMs;
    while (!condition()) {
      assert.ok(this.nowMs < sinceMs + 30_000, `never true: ${condition}`);
      this.run(TICK_MS);
    }
    return this.nowMs - sinceMs;
  }
}
