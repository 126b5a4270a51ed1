/**
 * Counts the messages of a healthy cluster in the simulator. Each node runs the product's agent: membership, consensus,
 * write leases and the failover planner. There are no clients, and no replication.
 */
import { type AgentMessage, type AgentOutbox, type AgentState, ClusterAgent } from '#layers/cluster';
import type { NodeId, Topology, TopologyNode } from '#layers/topology';
import { Gossip } from '#src/cluster/membership/gossip.js';
import { always, mutant, withMutants } from '#test/sim/mutants/mutants.js';
import { Observers } from '#test/sim/observers.js';
import type { Effects, Host, Life } from '#test/sim/program.js';
import { drawSettings } from '#test/sim/settings.js';
import { World } from '#test/sim/world.js';

const TICK_MS = 50;
/** In this time the voters elect a leader, and every primary gets its write lease. */
const WARM_UP_MS = 6_000;
const QUIET_NETWORK = {
  delayUs: 250,
  diskUs: 1_000,
  tailPermille: 0,
  lossPermille: 0,
  twicePermille: 0,
  latePermille: 0,
  driftPermille: 0,
};

/** What one node sends and receives in a second. */
export interface NodeTraffic {
  messages: number;
  bytes: number;
}

export interface Traffic {
  readonly average: NodeTraffic;
  readonly busiest: NodeTraffic;
}

type AgentEffects = Effects<AgentMessage, AgentState, never>;

export function measureTraffic(topology: Topology, seconds: number): Traffic {
  const cluster = new AgentCluster(topology);
  cluster.runUntil(WARM_UP_MS);
  cluster.assertHealthy();
  for (const traffic of cluster.traffic.values()) Object.assign(traffic, { messages: 0, bytes: 0 });
  cluster.runUntil(WARM_UP_MS + seconds * 1_000);
  cluster.assertHealthy();
  const all = [...cluster.traffic.values()];
  const perSecond = (combine: (values: number[]) => number): NodeTraffic => ({
    messages: combine(all.map(({ messages }) => messages)) / seconds,
    bytes: combine(all.map(({ bytes }) => bytes)) / seconds,
  });
  return {
    average: perSecond((values) => values.reduce((sum, value) => sum + value) / values.length),
    busiest: perSecond((values) => Math.max(...values)),
  };
}

class AgentCluster {
  /** The totals of each node. */
  readonly traffic = new Map<NodeId, NodeTraffic>();
  readonly #topology: Topology;
  readonly #nodes: ReadonlyMap<NodeId, TopologyNode>;
  readonly #agents = new Map<NodeId, ClusterAgent>();
  readonly #world: World<AgentMessage, AgentState, never>;

  constructor(topology: Topology) {
    this.#topology = topology;
    this.#nodes = new Map(topology.nodes.map((node) => [node.node, node]));
    const nodes = [...this.#nodes.keys()];
    for (const node of nodes) this.traffic.set(node, { messages: 0, bytes: 0 });
    const count = (number: number) => ({ least: number, most: number });
    const drawn = drawSettings(1, { nodes: count(nodes.length), clients: count(0), driftPermille: 0 });
    this.#world = new World(
      { start: (host, effects) => this.#start(host, effects) },
      { nodes, clients: [] },
      new Observers<never>([], undefined),
      { marked() {} },
      { seed: 1, settings: { ...drawn, ...QUIET_NETWORK }, tickMs: TICK_MS, isStrict: false },
    );
    // The nodes begin as if they had found each other long ago. Otherwise each would gossip about all the others for
    // minutes, which is not the traffic of a running cluster.
    withMutants([mutant('nodes pass on what they learn', always(Gossip, 'add', undefined))], () => {
      for (const host of this.#world.hosts) this.#world.startAt(host, 0);
      this.runUntil(0);
    });
  }

  runUntil(ms: number): void {
    this.#world.runUntil(ms * 1_000);
  }

  /** A cluster that had not started, or that was busy with failovers, would give meaningless results. */
  assertHealthy(): void {
    const agents = [...this.#agents.values()];
    const writers = agents.filter(({ writableUntilMs }) => Number.isFinite(writableUntilMs)).length;
    const { version, shards } = this.#topology;
    if (writers !== shards.length || agents.some(({ committed }) => committed?.version !== version))
      throw new Error(`The simulated cluster of ${agents.length} nodes is not at rest.`);
  }

  #start(
    { id, random, clocks }: Host<AgentState>,
    effects: AgentEffects,
  ): Life<AgentMessage, AgentState, never> {
    const { nodes, voters, clusterId } = this.#topology;
    const self = this.#nodes.get(id) as TopologyNode;
    const agent = new ClusterAgent({ self, saved: undefined, random, seeds: [] }, clocks);
    this.#agents.set(id, agent);
    const outbox = this.#outboxOf(id, effects);
    const news = nodes.map((node) => ({ ...node, state: 'alive' as const, assertion: 0 }));
    agent.receive(self, undefined, { kind: 'swim/exchange', isAnswer: true, news }, clocks, outbox);
    if (id === voters[0]) agent.begin(this.#topology, clocks, outbox);
    return {
      tick: (now) => agent.tick(now, outbox),
      receive: (from, message, now) =>
        agent.receive(this.#nodes.get(from) as TopologyNode, clusterId, message, now, outbox),
      persisted: (number, now) => agent.persisted(number, now, outbox),
      persistFailed: (number, now) => agent.persistFailed(number, now, outbox),
    };
  }

  #outboxOf(self: NodeId, effects: AgentEffects): AgentOutbox {
    const counted = (to: NodeId, message: AgentMessage): AgentMessage => {
      const bytes = to === self ? 0 : JSON.stringify(message).length;
      for (const node of to === self ? [] : [self, to]) {
        const traffic = this.traffic.get(node) as NodeTraffic;
        traffic.messages++;
        traffic.bytes += bytes;
      }
      return message;
    };
    return {
      send: (to, message) => effects.send(to, counted(to, message)),
      sendAfterPersist: (number, to, message) => effects.sendAfterPersist(number, to, counted(to, message)),
      persist: (state, number) => effects.persist(state, number),
      note() {},
    };
  }
}
