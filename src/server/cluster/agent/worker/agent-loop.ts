/**
 * Drives the agent on a real host, as test/sim/cluster/simulated-node.ts does on a simulated one.
 *
 *   tick, message, disk is done, question ─> clocks read ─> agent ─┬─> messages ─> bus
 *                                                                  ├─> state ─> disk ─> messages that waited for it
 *                                                                  ├─> notes ─> timeline
 *                                                                  └─> lease ─> shared memory
 *
 * Each step is one call of the agent. If the write lease has changed, it is written to shared memory before the step's
 * topology and outcomes are reported.
 */
import { addressText, type RandomSource } from '../../../../base/index.js';
import {
  type AgentEvent,
  type AgentMessage,
  type AgentOutbox,
  type AgentState,
  ClusterAgent,
  noteProposal,
  type ProposalOutcome,
} from '../../../../cluster/index.js';
import {
  describeTopologyEvent,
  isAfterRecovery,
  isRefusal,
  type NodeId,
  type Refusal,
  type Topology,
  type TopologyChange,
  type TopologyNode,
  topologyDefaults,
  topologyEvents,
  topologyProblems,
} from '../../../../topology/index.js';
import type { Log } from '../../../config/options.js';
import { ConsensusStateWriter, type StateDisk } from '../../../data-directory/consensus-state-writer.js';
import { LogLimit } from '../../../log-limit.js';
import type { HostClocks } from '../../host-clocks.js';
import { JoinError } from '../../join-error.js';
import type { PreparedExitNotice } from '../../send-exit-notice.js';
import { Timeline } from '../../timeline.js';
import type { SharedState } from '../shared-state.js';
import type { AgentStatus } from '../thread-messages.js';
import { contradictionWith, type Envelope, readEnvelope } from './agent-message.js';

/** The timeline records at most this many changes for one version of the topology. */
const MAX_DESCRIBED_CHANGES = 50;
/** Nodes that start together find each other within this time. */
const ALONE_WARNING_MS = 10_000;
/** A failover, with all its timers, follows its first sign within this time. */
const UNSETTLED_MS = 3_000;

export interface AgentLoopEvents {
  topology(topology: Topology, exitNotice: PreparedExitNotice | undefined): void;
  /** Reports the nodes that have failed, and those that have announced their shutdown. */
  deadNodes(failed: readonly NodeId[], left: readonly NodeId[]): void;
  /** Reports the outcome of a proposal, with the id that `propose` has passed to `began`. */
  outcome(outcome: ProposalOutcome): void;
}

export interface AgentLoopOptions {
  readonly self: TopologyNode;
  readonly saved: AgentState;
  readonly disk: StateDisk;
  readonly bus: { send(to: NodeId, message: object): void };
  readonly clocks: HostClocks;
  readonly random: RandomSource;
  readonly seeds: readonly string[];
  readonly shared: SharedState;
  readonly log: Log;
  readonly events: AgentLoopEvents;
}

/** A message that waits until the state with this number is on disk. */
interface DeferredSend {
  readonly number: number;
  readonly to: NodeId;
  readonly envelope: Envelope;
}

export class AgentLoop {
  readonly #options: AgentLoopOptions;
  readonly #agent: ClusterAgent;
  readonly #writer: ConsensusStateWriter;
  readonly #timeline = new Timeline();
  readonly #outbox: AgentOutbox;
  readonly #loggedSenders = new LogLimit();
  /** A node that is cut off repeats its proposals twice a second, which would fill the timeline. */
  readonly #notedProposals = new LogLimit();
  #deferredSends: DeferredSend[] = [];
  /** A primary that votes sends its requests to itself too. */
  readonly #toSelf: Envelope[] = [];
  #topology: Topology | undefined;
  /** When the write lease in shared memory ends, on the holder's clock. */
  #sharedUntilMs = Number.NEGATIVE_INFINITY;
  #jumpsKnown = 0;
  #isMainHung = false;
  #failedNodes: readonly NodeId[] = [];
  #leftNodes: readonly NodeId[] = [];
  #hasLeft = false;
  #calmAtMs = 0;
  /** When to warn that no other node was found. */
  #aloneAtMs: number | undefined;

  constructor(options: AgentLoopOptions) {
    this.#options = options;
    const { self, saved, disk, clocks, random, seeds, log } = options;
    this.#agent = new ClusterAgent({ self, saved, random, seeds }, clocks());
    this.#writer = new ConsensusStateWriter(disk, log, {
      persisted: (number) => this.#persisted(number),
      persistFailed: (number) => this.#persistFailed(number),
    });
    this.#outbox = this.#newOutbox();
    if (seeds.length > 0) this.#aloneAtMs = clocks().monotonicMs + ALONE_WARNING_MS;
  }

  get clusterId(): string | undefined {
    return this.#agent.clusterId;
  }

  /** The duration of the cluster's write lease, if this node knows a topology. */
  get leaseMs(): number | undefined {
    return this.#topology?.lease.leaseMs;
  }

  /** Returns the address of a node's bus as HOST:PORT. This scans all members. */
  addressOf(node: NodeId): string | undefined {
    for (const claim of this.#agent.membership.claims()) {
      if (claim.node === node) return addressText(claim.host, claim.busPort);
    }
    const known = this.#agent.committed?.nodes.find((one) => one.node === node);
    return known && addressText(known.host, known.busPort);
  }

  /** True if no timer needs to be exact: nothing has been noted or committed for a while, and the write lease is not a short one. */
  get isCalm(): boolean {
    return (
      (this.leaseMs ?? 0) >= topologyDefaults.lease.leaseMs &&
      this.#options.clocks().monotonicMs >= this.#calmAtMs
    );
  }

  /** Must be called about every 50 ms, unless `isCalm` is true. Throws if another process runs as this node. */
  tick(isMainHung: boolean): void {
    const { endReason } = this.#agent;
    if (endReason !== undefined) throw new JoinError(endReason);
    if (isMainHung !== this.#isMainHung) {
      this.#isMainHung = isMainHung;
      this.#agent.setHung(isMainHung);
      this.#note(
        isMainHung
          ? 'The main thread is not responding. This node will not request a write lease until the thread recovers.'
          : 'The main thread is responding again, so this node may request a write lease again.',
      );
    }
    this.#step((reading) => this.#agent.tick(reading, this.#outbox));
    this.#checkDeadNodes();
    if (this.#aloneAtMs !== undefined) this.#checkIsAlone(this.#aloneAtMs);
  }

  /** Validates a parsed JSON message from another node, and passes it to the agent. */
  receive(from: NodeId, message: object): void {
    const envelope = readEnvelope(message);
    if (isRefusal(envelope)) {
      this.#warn(from, `${envelope.refused}. Do both nodes run the same version of Nuthatch?`);
      return;
    }
    const { life, cluster, body } = envelope;
    const { committed, role, term } = this.#agent;
    const contradiction = contradictionWith(body, { committed, isLeader: role === 'leader', term });
    if (contradiction !== undefined) {
      this.#warn(from, `a message contradicts what this node knows (${contradiction}).`);
      return;
    }
    const sender = { node: from, incarnation: life };
    this.#step((reading) => this.#agent.receive(sender, cluster, body, reading, this.#outbox));
  }

  /** Creates a cluster. Must run on a voter of its first topology. */
  begin(first: Topology): Refusal | undefined {
    const { node } = this.#options.self;
    const problems = topologyProblems(first);
    if (problems.length > 0) return { refused: problems.join('; ') };
    if (!first.voters.includes(node))
      return {
        refused: `${node} is not a voter of this cluster: create it on one of ${first.voters.join(', ')}`,
      };
    const { clusterId } = this;
    let isBegun = false;
    this.#step((reading) => {
      isBegun = this.#agent.begin(first, reading, this.#outbox);
    });
    if (isBegun) return undefined;
    return {
      refused:
        clusterId === undefined
          ? `${node} cannot save its votes: check its disk, and try again`
          : `${node} belongs to the cluster ${clusterId} already`,
    };
  }

  /** Starts the cluster over after the loss of a majority of its voters. */
  recover(survivors: readonly NodeId[]): Refusal | undefined {
    let refusal: Refusal | undefined = { refused: 'this node is shutting down' };
    this.#step((reading) => {
      refusal = this.#agent.recover(survivors, reading, this.#outbox);
    });
    return refusal;
  }

  /**
   * Proposes changes, which are committed either all together or not at all. `began` receives the id of the proposal,
   * whose outcome may be reported before this method returns.
   */
  propose(changes: readonly TopologyChange[], began: (id: number) => void): void {
    for (const change of changes) noteProposal(this.#outbox, change, this.#options.self.node);
    this.#step((reading) => began(this.#agent.propose(changes, reading, this.#outbox)));
  }

  /** Releases the write lease of this epoch. Shared memory is updated before any other node is notified. */
  release(): void {
    this.#options.shared.writeLease(undefined, this.#jumpsKnown);
    this.#step((reading) => this.#agent.release(reading, this.#outbox));
  }

  /** Notifies the other nodes that this one is shutting down. Later calls do nothing. */
  leave(): void {
    if (this.#hasLeft) return;
    this.#step((reading) => this.#agent.leave(reading, this.#outbox));
    this.#hasLeft = true;
    this.#options.shared.writeLease(undefined, this.#jumpsKnown);
  }

  /** Resolves when all pending state has been written to disk. */
  idle(): Promise<void> {
    return this.#writer.idle();
  }

  status(): AgentStatus {
    const agent = this.#agent;
    const { shared, clocks } = this.#options;
    const { writable } = agent;
    const leftMs = Math.max(0, shared.deadlineMs - clocks().monotonicMs);
    return {
      role: agent.role,
      term: agent.term,
      clusterId: agent.clusterId,
      committedVersion: agent.committed?.version ?? 0,
      acceptedVersion: agent.acceptedVersion,
      members: [...agent.membership.claims()],
      lease: writable && { ...writable, leftMs },
      isMainHung: this.#isMainHung,
      diskProblem: this.#writer.problem,
      timeline: this.#timeline.entries,
    };
  }

  #step(act: (reading: ReturnType<HostClocks>) => void): void {
    if (this.#hasLeft) return;
    const { shared, clocks, events } = this.#options;
    const reading = clocks();
    const { jumps } = shared;
    if (jumps !== this.#jumpsKnown) {
      this.#agent.drop('the main thread detected a clock jump', reading, this.#outbox);
      this.#jumpsKnown = jumps;
    }
    act(reading);
    for (let own = this.#toSelf.shift(); own !== undefined; own = this.#toSelf.shift())
      this.#agent.receive(this.#options.self, own.cluster, own.body, clocks(), this.#outbox);
    this.#shareLease();
    const { committed } = this.#agent;
    if (committed !== undefined && committed !== this.#topology) {
      this.#describe(committed, reading.wallMs);
      this.#topology = committed;
      this.#calmAtMs = reading.monotonicMs + UNSETTLED_MS;
      this.#notedProposals.clear();
      events.topology(committed, this.#agent.exitNotice);
    }
    for (const outcome of this.#agent.takeOutcomes()) events.outcome(outcome);
  }

  /** Writes the lease to shared memory if it has changed. */
  #shareLease(): void {
    const { shared, clocks } = this.#options;
    const agent = this.#agent;
    const { writable, writableUntilMs } = agent;
    const isSame =
      writableUntilMs === this.#sharedUntilMs &&
      (writable?.shard ?? 0) === shared.shard &&
      (writable?.epoch ?? 0) === shared.epoch &&
      shared.jumpsKnown === this.#jumpsKnown;
    if (isSame) return;
    const deadlineMs = agent.writableDeadlineMs(clocks(), this.#outbox);
    shared.writeLease(writable && { ...writable, deadlineMs }, this.#jumpsKnown);
    this.#sharedUntilMs = agent.writableUntilMs;
  }

  #checkDeadNodes(): void {
    const failed: NodeId[] = [];
    const left: NodeId[] = [];
    for (const { node, state } of this.#agent.membership.claims()) {
      if (state === 'dead') failed.push(node);
      else if (state === 'left') left.push(node);
    }
    if (failed.join() === this.#failedNodes.join() && left.join() === this.#leftNodes.join()) return;
    this.#failedNodes = failed;
    this.#leftNodes = left;
    this.#options.events.deadNodes(failed, left);
  }

  /**
   * Failed connections are normal while nodes start. If no node was ever found, the configuration is probably wrong.
   */
  #checkIsAlone(aloneAtMs: number): void {
    const { seeds, clocks, log } = this.#options;
    const isFound = [...this.#agent.membership.claims()].length > 1;
    if (!isFound && clocks().monotonicMs < aloneAtMs) return;
    this.#aloneAtMs = undefined;
    if (isFound) return;
    log.warn(
      `No other node has answered at ${seeds.join(', ')} within ${ALONE_WARNING_MS / 1000} s. This node keeps trying. ` +
        'Check that nodes are running there, and that these bus ports are open. If the ports are wrong, note that --join takes client ports, and adds 10000 unless you append @BUSPORT.',
    );
  }

  #persisted(number: number): void {
    const due = this.#deferredSends.filter((one) => one.number <= number);
    this.#deferredSends = this.#deferredSends.filter((one) => one.number > number);
    for (const { to, envelope } of due) this.#send(to, envelope);
    this.#step((reading) => this.#agent.persisted(number, reading, this.#outbox));
  }

  /** Drops the messages that were waiting for this state. */
  #persistFailed(number: number): void {
    this.#deferredSends = this.#deferredSends.filter((one) => one.number > number);
    this.#step((reading) => this.#agent.persistFailed(number, reading, this.#outbox));
  }

  #newOutbox(): AgentOutbox {
    return {
      send: (to, message) => this.#send(to, this.#envelope(message)),
      sendAfterPersist: (number, to, message) => {
        this.#deferredSends.push({ number, to, envelope: this.#envelope(message) });
      },
      persist: (state, number) => this.#writer.persist(state, number),
      note: (text, event) => this.#note(text, event),
    };
  }

  #send(to: NodeId, envelope: Envelope): void {
    if (to === this.#options.self.node) this.#toSelf.push(envelope);
    else this.#options.bus.send(to, envelope);
  }

  #envelope(body: AgentMessage): Envelope {
    return { life: this.#options.self.incarnation, cluster: this.#agent.clusterId, body };
  }

  #note(text: string, event?: AgentEvent): void {
    const { log, clocks } = this.#options;
    this.#calmAtMs = clocks().monotonicMs + UNSETTLED_MS;
    const isProposal = event?.kind === 'proposal';
    if (isProposal && !this.#notedProposals.passes(text.replace(/\d+ ms/g, ''))) return;
    this.#timeline.add({ atMs: clocks().wallMs, text, ...(event !== undefined && { event }) });
    if (isProposal) log.info(text);
    else log.debug(text);
  }

  /**
   * Records a new topology in the timeline. The first one after a start has no predecessor, so it is only summarized.
   */
  #describe(next: Topology, atMs: number): void {
    const { version, nodes, shards } = next;
    if (this.#topology === undefined) {
      const text = `This node has received version ${version} of the topology (shards: ${shards.length}, nodes: ${nodes.length}).`;
      this.#timeline.add({ atMs, text });
      return;
    }
    if (isAfterRecovery(version, this.#topology.version)) {
      const text =
        'The cluster was recovered after the loss of a majority of its voters, and has started over without keys.';
      this.#timeline.add({ atMs, text, version, event: { kind: 'cluster-recovered' } });
      this.#options.log.warn(text);
      return;
    }
    for (const event of topologyEvents(this.#topology, next).slice(0, MAX_DESCRIBED_CHANGES))
      this.#timeline.add({ atMs, text: describeTopologyEvent(event), version, event });
  }

  #warn(from: NodeId, problem: string): void {
    if (this.#loggedSenders.passes(from))
      this.#options.log.warn(`Ignoring invalid messages from ${from}: ${problem}`);
  }
}
