/**
 * A node of the simulated cluster. It combines the product's agent and shard copy with a model that serves clients
 * (node-service.ts). The node n1 creates the cluster once it knows all other nodes.
 *
 * As in the product, the agent keeps running while the main thread hangs. When the main thread recovers, it handles its
 * inputs in the worst possible order: first timers and clients, then committed topologies, and then other nodes.
 */
import {
  type AgentMessage,
  type AgentState,
  ClusterAgent,
  GracefulStop,
  type History,
  PrimaryBalancer,
  type ReplicationMessage,
  ShardCopy,
  type StoppingNode,
} from '#layers/cluster';
import {
  firstTopology,
  isRefusal,
  type NodeId,
  newIncarnation,
  type Topology,
  type TopologyNode,
  topologyDefaults,
} from '#layers/topology';
import { machineAddressOf, recipientAt } from '../machines.js';
import type { Effects, Host, HostClocks, Life, TrialSetup } from '../program.js';
import type { PreparedMessage } from '../supervisors.js';
import type { ClusterFact } from './facts.js';
import { MapStore, type Write } from './map-store.js';
import { markOf } from './marks.js';
import {
  type ClientAnswer,
  type Envelope,
  isAnswer,
  isNear,
  isQuestion,
  isReplication,
  type MoveBundle,
} from './messages.js';
import type { NearMessage } from './near/messages.js';
import { NodeService, type ServiceStep } from './node-service.js';
import type { ResizeShape } from './resize/resize-experiment.js';
import { reportHeard, reportSaid, VoterFacts } from './voter-facts.js';

export interface ClusterShape {
  readonly shards: number;
  readonly replicasPerShard: number;
  /** Whether nodes that are gone are removed from the topology. That happens sooner than in the product. */
  readonly forgets: boolean;
  /** Whether a node that has lost its disk comes back at the same address. */
  readonly keepsAddress: boolean;
  readonly hasHotKeys: boolean;
  /** This is set if an operator adds and removes shards. */
  readonly resize?: ResizeShape;
  /** Returns the survivors if an operator asks this node to recover the cluster now. */
  readonly recovery?: (node: NodeId) => readonly NodeId[] | undefined;
}

/** These limits are small, so that replicas fall behind and a full sync takes several steps. */
const BACKLOG_BYTES = 40;
const WINDOW_BYTES = 12;
const HOLDS_EVERY_MS = 500;
const BUS_PORT = 2;
/** As in the product, the main thread counts as hung after this time. */
const HUNG_MS = 1_000;
/** The longest time for which a node that is shutting down keeps redirecting clients. */
const MOST_DRAIN_MS = 1_500;
/** As in the product, the time for the voters to remove a replica, and for all nodes to be notified of it. */
const RETIRES_MS = 2_000;
const HEARS_MS = 250;
const NOTHING: History = { epoch: 0, offset: 0 };
/** These delays are shorter than in the product, so that runs reach them. */
const PLAN = { rehomeAfterMs: 3_000, replaceVoterAfterMs: 3_000, leftAfterMs: 2_000 };
const BALANCE = { calmMs: 1_000, pauseMs: 3_000 };
const FORGET_AFTER_MS = 4_000;

type ClusterEffects = Effects<Envelope, AgentState, ClusterFact>;

export class SimulatedNode implements Life<Envelope, AgentState, ClusterFact> {
  readonly #self: TopologyNode;
  readonly #shape: ClusterShape;
  readonly #nodes: readonly NodeId[];
  readonly #agent: ClusterAgent;
  readonly #store: MapStore;
  readonly #copy: ShardCopy<Write>;
  readonly #service: NodeService;
  readonly #balancer: PrimaryBalancer;
  readonly #clusterId: string;
  readonly #leaseMs: number;
  readonly #voter: VoterFacts;
  /** The last committed topology, and those that the shard copy and the service have not received yet. */
  #committed: Topology | undefined;
  #news: Topology[] = [];
  /** This is set once the node has received SIGTERM. */
  #leaving: GracefulStop | undefined;
  #endsAtMs = 0;
  readonly #drainMs: number;
  /** The id of this node's proposal to leave the in-sync set, while that has no outcome. */
  #retirement: number | undefined;
  #isRetired = false;
  #holdsAtMs = 0;
  /** The time since which the main thread has been hanging. Messages wait until it recovers. */
  #hungAtMs: number | undefined;
  #unread: { readonly from: NodeId; readonly envelope: Envelope }[] = [];

  constructor(
    host: Host<AgentState>,
    { nodes, zones, machines, leaseMs }: TrialSetup,
    shape: ClusterShape,
    effects: ClusterEffects,
  ) {
    const { id, disk, clocks, random } = host;
    // The last two digits announce the level.
    const incarnation = host.incarnation.slice(0, -2) + newIncarnation(1, 0).slice(-2);
    this.#shape = shape;
    this.#nodes = nodes;
    this.#leaseMs = leaseMs;
    this.#clusterId = `c${random.uint32()}`;
    // The incarnation ends with random digits.
    this.#drainMs = Number.parseInt(host.incarnation.slice(-6), 16) % MOST_DRAIN_MS;
    const zone = zoneOf(id, zones);
    const place = shape.keepsAddress ? (id.split('-')[0] as string) : id;
    const address = machineAddressOf(id, machines) ?? { host: place, busPort: BUS_PORT };
    this.#self = { node: id, incarnation, ...address, port: 1, zone, holdsData: true };
    this.#balancer = new PrimaryBalancer(this.#self, BALANCE);
    const saved = disk.kind === 'kept' ? disk.state : undefined;
    this.#voter = new VoterFacts(saved, effects);
    const seeds = nodes
      .map((node) => machineAddressOf(node, machines) ?? { host: node, busPort: BUS_PORT })
      .map(({ host, busPort }) => `${host}:${busPort}`);
    const forgetAfterMs = shape.forgets ? FORGET_AFTER_MS : Number.POSITIVE_INFINITY;
    const plan = { ...PLAN, forgetAfterMs };
    this.#agent = new ClusterAgent({ self: this.#self, saved, random, seeds, plan }, clocks);
    this.#store = new MapStore(`${id} ${host.incarnation}`);
    this.#copy = new ShardCopy({
      self: this.#self,
      store: this.#store,
      sizeOf: () => 1,
      memoryOf: () => 1,
      backlogBytes: BACKLOG_BYTES,
      windowBytes: WINDOW_BYTES,
    });
    this.#service = new NodeService(
      {
        self: this.#self,
        life: `${id}-${host.incarnation}`,
        agent: this.#agent,
        copy: this.#copy,
        store: this.#store,
        hasHotKeys: shape.hasHotKeys,
        resize: shape.resize,
      },
      clocks,
    );
  }

  tick(clocks: HostClocks, effects: ClusterEffects): void {
    this.#agent.setHung(this.#hungAtMs !== undefined && clocks.monotonicMs - this.#hungAtMs >= HUNG_MS);
    this.#agent.tick(clocks, this.#agentOutbox(effects));
    if (this.#hungAtMs === undefined) this.#begin(clocks, effects);
    const survivors = this.#shape.recovery?.(this.#self.node);
    if (survivors !== undefined) this.#agent.recover(survivors, clocks, this.#agentOutbox(effects));
    this.#learn(clocks, effects);
    if (this.#hungAtMs !== undefined) return;
    this.#tickCopy(clocks, effects);
    this.#learn(clocks, effects);
    this.#tickService(clocks, effects);
  }

  hang(isHung: boolean, clocks: HostClocks, effects: ClusterEffects): void {
    this.#hungAtMs = isHung ? clocks.monotonicMs : undefined;
    if (isHung) return;
    const unread = this.#unread;
    this.#unread = [];
    const read = (isOfClient: boolean): void => {
      for (const { from, envelope } of unread)
        if (isOfStream(envelope.body) !== isOfClient) this.receive(from, envelope, clocks, effects);
    };
    this.#tickCopy(clocks, effects);
    read(true);
    this.#learn(clocks, effects);
    read(false);
  }

  leave(clocks: HostClocks): void {
    this.#leaving ??= new GracefulStop(clocks);
  }

  exitNotices(): readonly PreparedMessage<Envelope>[] {
    const prepared = this.#agent.exitNotice;
    if (prepared === undefined) return [];
    const message = { life: '1-0', cluster: prepared.clusterId, body: prepared.notice };
    return prepared.voters.map(({ node }) => ({ to: node, message }));
  }

  receive(from: NodeId, envelope: Envelope, clocks: HostClocks, effects: ClusterEffects): void {
    const { life, cluster, body } = envelope;
    if (this.#hungAtMs !== undefined && (isQuestion(body) || isNear(body) || isOfStream(body))) {
      // Only the last request to attach counts.
      const isAttach = (one: Envelope): boolean => one.body.kind === 'replication/attach';
      if (isAttach(envelope))
        this.#unread = this.#unread.filter((one) => one.from !== from || !isAttach(one.envelope));
      this.#unread.push({ from, envelope });
      return;
    }
    const sender = { node: from, incarnation: life };
    if (isQuestion(body)) {
      this.#service.answer(from, body, this.#step(clocks, effects));
    } else if (isNear(body)) {
      if (body.kind === 'near/question') this.#service.answerNear(from, body, this.#step(clocks, effects));
    } else if (isReplication(body)) {
      const before = this.#copy.held;
      this.#copy.receive(sender, body, clocks, this.#copyOutbox(effects));
      this.#reportHas(before, effects);
      const step = this.#step(clocks, effects);
      this.#service.answerWaiting(step);
      this.#service.moves.confirmed(step);
    } else if (body.kind === 'move/bundle') {
      this.#service.moves.receive(sender, body, this.#step(clocks, effects));
    } else if (!isAnswer(body)) {
      reportHeard(from, body, this.#self, effects);
      this.#agent.receive(sender, cluster, body, clocks, this.#agentOutbox(effects));
      this.#learn(clocks, effects);
    }
  }

  persisted(number: number, clocks: HostClocks, effects: ClusterEffects): void {
    this.#voter.kept(number, effects);
    this.#agent.persisted(number, clocks, this.#agentOutbox(effects));
    this.#learn(clocks, effects);
  }

  persistFailed(number: number, clocks: HostClocks, effects: ClusterEffects): void {
    effects.report({ kind: 'not-kept' });
    this.#agent.persistFailed(number, clocks, this.#agentOutbox(effects));
  }

  #tickCopy(clocks: HostClocks, effects: ClusterEffects): void {
    this.#service.tellLease(this.#step(clocks, effects));
    const wishes = this.#copy.tick(clocks, this.#copyOutbox(effects));
    for (const wish of wishes) {
      effects.note(`asks for ${wish.kind}: ${wish.reason}`);
      effects.mark(wish.kind);
      this.#agent.propose([wish], clocks, this.#agentOutbox(effects));
    }
  }

  #tickService(clocks: HostClocks, effects: ClusterEffects): void {
    for (const { id, outcome } of this.#agent.takeOutcomes()) {
      this.#service.settled(id);
      if (id === this.#retirement) {
        this.#retirement = undefined;
        // If the proposal was refused, the shard has a new epoch, of which this node will be notified.
        this.#endsAtMs = clocks.monotonicMs + (outcome.kind === 'done' ? this.#drainMs : HEARS_MS);
      }
      if (outcome.kind !== 'done')
        effects.note(`proposal ${id} is ${outcome.kind}: ${JSON.stringify(outcome)}`);
    }
    this.#service.tick(this.#step(clocks, effects));
    this.#tellHolds(clocks, effects);
    const successor = this.#balancer.tick(this.#committed, clocks);
    if (successor !== undefined) {
      effects.mark('balance', successor);
      this.#service.handOver(this.#step(clocks, effects), successor);
    }
    if (this.#leaving === undefined || this.#service.isHandingOver) return;
    const next = this.#leaving.next(this.#asLeaving(clocks, effects), clocks);
    if (next === 'wait') effects.mark('end-waits');
    if (next === 'hand over') {
      this.#service.handOver(this.#step(clocks, effects));
    }
    if (next !== 'end') return;
    if (!this.#isRetired) {
      this.#isRetired = true;
      const changes = this.#copy.retire();
      if (changes.length > 0)
        this.#retirement = this.#agent.propose(changes, clocks, this.#agentOutbox(effects));
      this.#endsAtMs = clocks.monotonicMs + (changes.length > 0 ? RETIRES_MS : this.#drainMs);
    }
    if (clocks.monotonicMs < this.#endsAtMs) return;
    this.#agent.leave(clocks, this.#agentOutbox(effects));
    effects.exit();
  }

  #asLeaving(clocks: HostClocks, effects: ClusterEffects): StoppingNode {
    return {
      self: this.#self.node,
      role: this.#copy.role,
      followers: this.#copy.followers(clocks),
      topology: this.#committed,
      holdsLease: this.#service.holdsLease(this.#step(clocks, effects)),
      isDead: (node) => this.#agent.membership.isGone(node),
      hasFailed: (node) =>
        [...this.#agent.membership.claims()].some((one) => one.node === node && one.state === 'dead'),
    };
  }

  #begin(clocks: HostClocks, effects: ClusterEffects): void {
    if (this.#self.node !== this.#nodes[0] || this.#agent.clusterId !== undefined) return;
    const { membership } = this.#agent;
    const nodes = [...membership.claims()].flatMap(({ node }) => membership.aliveAs(node) ?? []);
    if (nodes.length < this.#nodes.length) return;
    const first = firstTopology({
      clusterId: this.#clusterId,
      nodes,
      ...topologyDefaults,
      lease: { ...topologyDefaults.lease, leaseMs: this.#leaseMs },
      ...this.#shape,
    });
    if (isRefusal(first)) throw new Error(`no first topology: ${first.refused}`);
    // The first node is a voter.
    this.#agent.begin(first, clocks, this.#agentOutbox(effects));
  }

  #learn(clocks: HostClocks, effects: ClusterEffects): void {
    const topology = this.#agent.committed;
    if (topology !== undefined && topology !== this.#committed) {
      this.#committed = topology;
      this.#news.push(topology);
      effects.report({ kind: 'committed', term: this.#agent.committedTerm, topology });
      if (topology.voters.join() !== topology.previousVoters.join()) effects.mark('joint');
      for (const mark of this.#shape.resize?.log.marksFor(topology) ?? []) effects.mark(mark);
    }
    if (this.#hungAtMs !== undefined || this.#news.length === 0) return;
    if (clocks.monotonicMs < this.#service.moves.learnsFromMs) return;
    const news = this.#news;
    this.#news = [];
    for (const one of news) this.#tell(one, clocks, effects);
  }

  #tell(topology: Topology, clocks: HostClocks, effects: ClusterEffects): void {
    this.#service.tellLease(this.#step(clocks, effects));
    const { role: before, held } = this.#copy;
    const epoch = this.#copy.shard?.epoch;
    const { isPart } = this.#store;
    this.#copy.learn(topology, clocks);
    this.#reportTakeover(before, epoch, held, isPart, effects);
    if (this.#copy.role !== before) effects.mark(`becomes-${this.#copy.role}`);
    this.#service.learn(topology, this.#step(clocks, effects));
  }

  #reportHas(before: History | undefined, effects: ClusterEffects): void {
    const { shard, role, held } = this.#copy;
    if (role !== 'replica' || shard === undefined || held === before) return;
    effects.report({ kind: 'has', shard: shard.id, held });
  }

  #reportTakeover(
    before: string,
    epochBefore: number | undefined,
    heldBefore: History | undefined,
    wasPart: boolean,
    effects: ClusterEffects,
  ): void {
    const { shard, role, held } = this.#copy;
    if (role !== 'primary' || shard === undefined || held === undefined) return;
    if (before === 'primary' && shard.epoch === epochBefore) return;
    const from = held.offset === 0 ? NOTHING : (heldBefore ?? NOTHING);
    const part = wasPart && from !== NOTHING ? new Map(this.#store.entries) : undefined;
    if (part !== undefined) effects.mark('part-takes-over');
    effects.report({ kind: 'took-over', shard: shard.id, epoch: shard.epoch, from, part });
  }

  #tellHolds(clocks: HostClocks, effects: ClusterEffects): void {
    const { monotonicMs } = clocks;
    const { shard, role, held } = this.#copy;
    if (monotonicMs < this.#holdsAtMs) return;
    this.#holdsAtMs = monotonicMs + HOLDS_EVERY_MS;
    const served = role === 'primary' ? shard : undefined;
    effects.report({ kind: 'clock', monotonicMs, shard: served?.id ?? 0, epoch: served?.epoch ?? 0 });
    if (shard === undefined || role === 'none') return;
    const mayWrite = this.#service.mayWrite(shard, this.#step(clocks, effects));
    const { entries, isPart } = this.#store;
    const collections = this.#store.collections();
    effects.report({ kind: 'holds', shard: shard.id, role, mayWrite, entries, collections, isPart, held });
  }

  #step(clocks: HostClocks, effects: ClusterEffects): ServiceStep {
    return {
      clocks,
      agentOutbox: this.#agentOutbox(effects),
      report: (fact) => effects.report(fact),
      mark: (name, peer) => effects.mark(name, peer),
      sendBundle: (node: NodeId, body: MoveBundle) =>
        effects.send(node, { life: this.#self.incarnation, body }),
      say: (client: NodeId, answer: ClientAnswer) =>
        effects.send(client, { life: this.#self.incarnation, body: answer }),
      tell: (client: NodeId, body: NearMessage) =>
        effects.send(client, { life: this.#self.incarnation, body }),
    };
  }

  #agentOutbox(effects: ClusterEffects) {
    const envelope = (body: AgentMessage): Envelope => {
      const cluster = this.#agent.clusterId;
      return { life: this.#self.incarnation, ...(cluster !== undefined && { cluster }), body };
    };
    return {
      send: (to: NodeId, body: AgentMessage) => {
        reportSaid(body, effects);
        effects.send(this.#idOf(to), envelope(body));
      },
      sendAfterPersist: (number: number, to: NodeId, body: AgentMessage) =>
        effects.sendAfterPersist(number, to, envelope(body)),
      persist: (state: AgentState, number: number) => {
        effects.mark('persist');
        this.#voter.keeps(state, number, effects);
        effects.persist(state, number);
      },
      note: (what: string) => {
        effects.note(what);
        const term = /^This node is now the leader in term (\d+)\.$/.exec(what)?.[1];
        if (term !== undefined) effects.report({ kind: 'leads', term: Number(term) });
        const mark = markOf(what);
        if (mark !== undefined) effects.mark(mark);
      },
    };
  }

  /** Returns the id of a recipient, which may be given as an address such as '@n3:2'. */
  #idOf(to: NodeId): NodeId {
    if (!to.startsWith('@')) return to;
    const place = to.split(':')[0] as NodeId;
    return recipientAt(to) ?? (this.#shape.keepsAddress ? place : place.slice(1));
  }

  #copyOutbox(effects: ClusterEffects) {
    const { incarnation: life } = this.#self;
    return {
      send: (to: NodeId, body: ReplicationMessage<Write>) => effects.send(to, { life, body }),
      sendAfterPersist: () => {},
      persist: () => {},
      note: (what: string) => effects.note(what),
    };
  }
}

/** Returns whether the message travels on a replication connection, which the main thread reads. */
function isOfStream(body: Envelope['body']): boolean {
  return isReplication(body) || body.kind === 'move/bundle';
}

function zoneOf(id: NodeId, zones: number): string {
  return zones === 0 ? '' : `z${1 + (Number.parseInt(id.slice(1), 10) % zones)}`;
}
