/**
 * A model of how a node serves its clients. It stands in for gate.ts, acknowledgements.ts and held-replies.ts in
 * src/server/cluster/serving, which need sockets and RESP. The agent, the shard copy and the rule for which replies
 * must wait (src/cluster/reply-wait-rule.ts) are the product's own code.
 *
 * The node answers `moved` for a key of another shard. It answers `down` to a write if it lacks the write lease, or
 * while an in-sync replica is silent. A read that may be stale is marked as such. A write that has to wait is
 * acknowledged once replicas and near caches have confirmed it, or answered `uncertain` if the write lease ends first.
 *
 * Moves of slots are in resize/node-moves.ts. The commands of fan-outs see only the keys of the node's own slots.
 */
import { Random } from '#layers/base';
import {
  type AgentOutbox,
  type ClusterAgent,
  HandOver,
  type ReplyWaits,
  replyWaitRule,
  type ShardCopy,
  type WriteKind,
} from '#layers/cluster';
import {
  gainsSlots,
  isRefusal,
  type NodeId,
  type NodeLife,
  type Shard,
  SlotTable,
  type Topology,
} from '#layers/topology';
import type { HostClocks } from '../program.js';
import { textHash } from '../random-streams.js';
import type { ClusterFact, MoveCause, ShardEpoch } from './facts.js';
import { ALL_KEYS, hasSlot, type MapStore, type StoredTag, type Write } from './map-store.js';
import {
  type ClientAnswer,
  type ClientQuestion,
  isShardQuestion,
  type MoveBundle,
  type ShardQuestion,
} from './messages.js';
import type { NearAnswer, NearMessage, NearQuestion } from './near/messages.js';
import { NodeHotKeys } from './near/node-hot-keys.js';
import { type NearWait, NodeTracking, type TrackingStep } from './near/node-tracking.js';
import { NodeLoadLeases } from './node-load-leases.js';
import { ReplicaReads, reportRead } from './replica-reads.js';
import { NodeMoves } from './resize/node-moves.js';
import type { ResizeShape } from './resize/resize-experiment.js';
import { slotOf } from './slot-of.js';

/** The simulated `maxStaleMs`, which is shorter than the product's default so that runs reach it. */
export const MAX_STALE_MS = 3_000;
const SCANNED_KEYS = 6;
/** These keys hold collections, unless a value with a tag has replaced them. */
const COLLECTION_KEY = /^k\d*[258]$/;

export interface ServiceStep extends TrackingStep {
  readonly agentOutbox: AgentOutbox;
  report(fact: ClusterFact): void;
  mark(name: string, peer?: NodeId): void;
  sendBundle(node: NodeId, bundle: MoveBundle): void;
  say(client: NodeId, answer: ClientAnswer): void;
}

export interface ServiceParts {
  readonly self: NodeLife;
  /** A name that is unique for each start of a node. */
  readonly life: string;
  readonly agent: ClusterAgent;
  readonly copy: ShardCopy<Write>;
  readonly store: MapStore;
  /** Whether keys can become hot in this run. */
  readonly hasHotKeys: boolean;
  readonly resize: ResizeShape | undefined;
}

/** A write whose reply waits for the in-sync replicas, for near caches, or for both. */
interface Waiting {
  readonly client: NodeId;
  readonly id: number;
  readonly shard: number;
  readonly epoch: number;
  readonly offset: number;
  readonly write: Write;
  /** The reply to send once the write is confirmed. */
  readonly answer: ClientAnswer;
  /** True if the reply promises the client that all in-sync replicas have the write. The checkers rely on this. */
  readonly byAll: boolean;
  readonly waitsForReplicas: boolean;
  /** The wait for near caches, if there is one. */
  readonly wait: NearWait | undefined;
}

type Done = Pick<Waiting, 'shard' | 'epoch' | 'offset' | 'write'>;
type KeyQuestion = Exclude<
  Extract<ClientQuestion, { readonly key: string }>,
  { readonly kind: 'client/read-copy' }
>;

export class NodeService {
  readonly moves: NodeMoves;
  readonly #parts: ServiceParts;
  readonly #loadLeases: NodeLoadLeases;
  readonly #replicaReads: ReplicaReads;
  readonly #tracking: NodeTracking;
  readonly #hotKeys: NodeHotKeys | undefined;
  readonly #random: Random;
  /** The latest shard and epoch in which this node was the primary. */
  #served: Shard | undefined;
  #isAuditDue = false;
  #addedMembers = 0;
  #topology: Topology | undefined;
  #slots: SlotTable | undefined;
  #waiting: Waiting[] = [];
  /** Writes that are not executed until the replicas have caught up. */
  #postponed: { readonly client: NodeId; readonly question: ClientQuestion }[] = [];
  #handOver: HandOver | undefined;
  #handedOver: number | undefined;

  constructor(parts: ServiceParts, clocks: HostClocks) {
    const { life, store } = parts;
    this.#parts = parts;
    this.#random = new Random(textHash(`tags of ${life}`));
    this.#loadLeases = new NodeLoadLeases(store, life, clocks);
    this.#tracking = new NodeTracking(life, clocks);
    this.#replicaReads = new ReplicaReads(parts.copy, store, (key) => this.#isHere(key));
    if (parts.hasHotKeys) this.#hotKeys = new NodeHotKeys(life);
    this.moves = new NodeMoves(parts, {
      conditions: (step) => ({
        isActive: !this.isHandingOver && this.holdsLease(step),
        hasHeldReplies: this.#waiting.length > 0,
      }),
      execute: (write, cause, step) => this.#append(write, step, cause),
      useTag: (tag, step) => this.#useTag(tag, step),
      dropMany: (write, step) => this.#dropMany(write, step),
      answer: (question, step) => this.answer(parts.self.node, question, step),
    });
  }

  /** Adopts a new topology. The shard copy must have received it first. */
  learn(topology: Topology, step: ServiceStep): void {
    const before = this.#topology;
    this.#topology = topology;
    if (topology.slots !== before?.slots) this.#slots = new SlotTable(topology.slots);
    const { copy } = this.#parts;
    const { role, shard } = copy;
    this.#loadLeases.serve(role === 'primary' ? shard : undefined, step);
    this.moves.learn(topology, step);
    if (role === 'primary' && shard !== undefined) {
      if (shard.id !== this.#served?.id || shard.epoch !== this.#served.epoch) {
        this.#served = shard;
        this.#isAuditDue = true;
        this.#tracking.begin(step);
        if (topology.version > 1) this.#hotKeys?.shared.tookOver(step.clocks.monotonicMs);
      } else if (before !== undefined && gainsSlots(before, topology, shard.id)) {
        this.#isAuditDue = true;
        this.#audit(step);
        this.awaitSourceLeases(step);
        this.moves.gained(before, shard, step);
      }
    }
    this.#audit(step);
    this.acknowledge(step);
  }

  tick(step: ServiceStep): void {
    this.#loadLeases.tick(step.clocks, step);
    this.#tracking.tick(step);
    this.#shareHotKeys(step);
    if (this.#parts.copy.role === 'replica') this.#replicaReads.tick(step);
    this.#audit(step);
    this.#continueHandOver(step);
    this.answerWaiting(step);
    this.moves.tick(step);
  }

  /** Sends held replies and executes postponed writes, as far as the replicas have caught up. */
  answerWaiting(step: ServiceStep): void {
    this.acknowledge(step);
    if (this.#postponed.length === 0 || this.#parts.copy.isFull(step.clocks, true)) return;
    const postponed = this.#postponed;
    this.#postponed = [];
    for (const { client, question } of postponed) this.answer(client, question, step);
  }

  answer(client: NodeId, question: ClientQuestion, step: ServiceStep): void {
    const { clocks, agentOutbox } = step;
    if (question.kind === 'client/hand-over') {
      this.handOver(step);
      return;
    }
    if (question.kind === 'client/voters') {
      const voterVersion = this.#topology?.voterVersion;
      if (voterVersion === undefined) return;
      step.mark('change-voters');
      const { voters } = question;
      const change = { kind: 'set-voters', voterVersion, voters, reason: 'told to' } as const;
      this.#parts.agent.propose([change], clocks, agentOutbox);
      return;
    }
    if (question.kind === 'client/read-copy') {
      this.#replicaReads.readHotKey(question.id, question.key, step);
      return;
    }
    if (question.kind === 'client/resize') {
      this.moves.resize(question, step);
      return;
    }
    if (question.kind === 'client/topology') {
      const topology = this.#topology;
      if (topology !== undefined)
        step.say(client, { kind: 'client/known-topology', id: question.id, topology });
      return;
    }
    const answer = isShardQuestion(question)
      ? this.#serveShard(client, question, step)
      : this.#serve(client, question, step);
    if (answer !== undefined) step.say(client, answer);
    else this.acknowledge(step);
  }

  /** Answers a client that has a near cache. */
  answerNear(
    client: NodeId,
    message: Extract<NearMessage, { kind: 'near/question' }>,
    step: ServiceStep,
  ): void {
    const answer = (session: number, question: NearQuestion): NearAnswer | undefined => {
      if (question.kind === 'read') return this.#readForNear(session, question, step);
      if (question.kind === 'fill') return this.#fillForNear(session, question, step);
      if (question.kind === 'probe') return question;
      if (question.kind === 'next') {
        this.#tracking.awaitNext(session, question.key);
        this.#pushValue(question.key, step);
        return undefined;
      }
      if (question.kind === 'end') {
        this.#tracking.end(session);
        return undefined;
      }
      const isGranted = this.grantsReads(this.holdsLease(step));
      if (question.kind === 'request') return this.#tracking.request(session, question, isGranted, step);
      const { sentMs, pushes } = question;
      return { kind: 'beat', sentMs, count: this.#tracking.heartbeat(session, pushes, isGranted, step) };
    };
    this.#tracking.receive(client, message, answer, step);
    this.acknowledge(step);
  }

  /** Starts a hand-over, if this node is a primary with an in-sync replica. */
  handOver(step: ServiceStep, to?: NodeId): void {
    const { self, copy } = this.#parts;
    if (this.isHandingOver) return;
    const begun = HandOver.begin(self, copy, to, step.clocks);
    if (isRefusal(begun)) return;
    step.mark('hand-over');
    step.report({ kind: 'begins-hand-over' });
    this.#handOver = begun;
    this.#continueHandOver(step);
  }

  get isHandingOver(): boolean {
    return this.#handOver !== undefined || this.#handedOver !== undefined;
  }

  settled(proposal: number): void {
    if (proposal === this.#handedOver) this.#handedOver = undefined;
  }

  /** Answers the held writes that have been confirmed, and those whose epoch has ended. */
  acknowledge(step: ServiceStep): void {
    if (this.#waiting.length === 0) return;
    const { copy } = this.#parts;
    const { shard, confirmed } = copy;
    this.#waiting = this.#waiting.filter((one) => {
      const isOurs = copy.role === 'primary' && shard?.id === one.shard && shard.epoch === one.epoch;
      const { id, epoch, offset, write, byAll } = one;
      const isReplicated = !one.waitsForReplicas || confirmed >= offset;
      if (isOurs && (!isReplicated || !this.#tracking.isSettled(one.wait, step))) return true;
      if (isOurs && this.#isUnderLease(one.shard, epoch, step)) {
        step.report({ kind: 'acknowledged', shard: one.shard, epoch, ...write, byAll, offset });
        step.say(one.client, one.answer);
      } else {
        step.say(one.client, { kind: 'client/uncertain', id });
      }
      return false;
    });
  }

  tellLease(step: ServiceStep): void {
    if (!this.holdsLease(step)) return;
    const { copy, agent } = this.#parts;
    const { clocks, agentOutbox } = step;
    copy.learnLease(agent.writableDeadlineMs(clocks, agentOutbox) - clocks.monotonicMs, clocks);
  }

  holdsLease(step: ServiceStep): boolean {
    const { role, shard } = this.#parts.copy;
    return role === 'primary' && shard !== undefined && this.#isUnderLease(shard.id, shard.epoch, step);
  }

  mayWrite({ id, epoch }: Shard, step: ServiceStep): boolean {
    return this.#isUnderLease(id, epoch, step) && this.#takesWrites(step);
  }

  /** Returns the answer, or undefined if the answer is sent later. */
  #serve(client: NodeId, question: KeyQuestion, step: ServiceStep): ClientAnswer | undefined {
    const { self, copy, store } = this.#parts;
    const { id, key } = question;
    const { shard } = copy;
    const owner = this.#slots?.ownerOf(slotOf(key));
    const primary = this.#topology?.shards.find((one) => one.id === owner)?.primary;
    const isOurs = this.serves(owner) && copy.role === 'primary';
    if (question.kind === 'client/read' && question.atReplica && shard?.id === owner && !isOurs) {
      const isExact = this.#replicaReads.isExact(question.key, step);
      return this.#read(question, isExact ? 0 : copy.staleMs(step.clocks), isExact, step);
    }
    if (!isOurs && primary !== undefined && primary.node !== self.node) {
      return { kind: 'client/moved', id, to: primary.node };
    }
    if (!isOurs || shard === undefined) return { kind: 'client/down', id };
    const isUnderLease = this.#isUnderLease(shard.id, shard.epoch, step);
    const writes = question.kind !== 'client/read' && question.kind !== 'client/load';
    if (writes && isUnderLease && copy.isFull(step.clocks, this.#postponed.length > 0)) {
      step.mark('write-postponed');
      this.#postponed.push({ client, question });
      return undefined;
    }
    switch (question.kind) {
      case 'client/read':
        return this.#readHere(question, isUnderLease, step);
      case 'client/load':
        if (store.entries.has(key)) return this.#readHere(question, isUnderLease, step);
        step.mark(isUnderLease ? 'load' : 'load-without-lease');
        return this.#loadLeases.ask(client, id, key, step.clocks, step);
      case 'client/fill': {
        const mayFill = isUnderLease && this.#takesWrites(step);
        const isAccepted = this.#loadLeases.fill(key, question.token, mayFill, step.clocks, step);
        step.mark(isAccepted ? 'fill' : 'fill-refused');
        const answer = { kind: 'client/filled', id, isAccepted } as const;
        if (!isAccepted) return answer;
        const done = this.#execute({ key, value: question.value }, step);
        return this.#answerOrHold({ client, id, answer, ...done }, 'fill', false, step);
      }
    }
    if (!isUnderLease || !this.#takesWrites(step)) return { kind: 'client/down', id };
    const write =
      question.kind === 'client/write' ? this.#effectOf(question, step) : { key, value: undefined };
    const findsNothing = write.value === undefined && !store.entries.has(key);
    const done = findsNothing ? this.#deleteNothing(key, shard, step) : this.#execute(write, step);
    // A write with `needsAll` stands for `LEASE.FILL key *` or `SREM`, which the product treats like deletes.
    const kind = question.kind === 'client/delete' || question.needsAll ? 'invalidation' : 'plain';
    const answer = { kind: 'client/done', id, value: undefined, isUnderLease } as const;
    return this.#answerOrHold({ client, id, answer, ...done }, kind, findsNothing, step);
  }

  /** Each write of a collection adds a unique member. One with `needsAll` also removes the oldest member. */
  #effectOf(
    { key, value, tags, needsAll }: Extract<KeyQuestion, { kind: 'client/write' }>,
    step: ServiceStep,
  ): Write {
    if (tags !== undefined) return { key, value, tags: tags.map((tag) => this.#useTag(tag, step)) };
    if (!COLLECTION_KEY.test(key)) return { key, value };
    const { self, store } = this.#parts;
    const added = `${self.node}/${self.incarnation}/${++this.#addedMembers}`;
    const members = store.entryOf(key)?.members;
    if (members === undefined) return { key, value, members: [added] };
    return { key, value, change: { added, removed: needsAll ? members[0] : undefined } };
  }

  /** Serves a command of a fan-out. Returns the answer, or undefined if the answer is sent later. */
  #serveShard(client: NodeId, question: ShardQuestion, step: ServiceStep): ClientAnswer | undefined {
    const { copy, store } = this.#parts;
    const { id } = question;
    const { role, shard } = copy;
    const version = this.#topology?.version;
    if (role !== 'primary' || shard === undefined || version === undefined)
      return { kind: 'client/down', id };
    if (question.kind === 'client/scan') {
      if (!this.holdsLease(step) && this.isTooStale(copy.staleMs(step.clocks)))
        return { kind: 'client/down', id };
      if (this.moves.pausesWrites) return { kind: 'client/down', id };
      this.moves.scanned();
      const listed = store.keys().filter((key) => key > question.after && this.isListed(key));
      const keys = listed.sort().slice(0, SCANNED_KEYS);
      step.report({ kind: 'listed', shard: shard.id, version, keys });
      return { kind: 'client/shard-done', id, version, keys };
    }
    if (!this.mayWrite(shard, step)) return { kind: 'client/down', id };
    const change = question.kind === 'client/change-tag' ? question.change : undefined;
    const write = change ? store.tagChange(change.tag, change.kind) : { key: ALL_KEYS, value: undefined };
    const done =
      question.kind === 'client/barrier'
        ? this.#deleteNothing(ALL_KEYS, shard, step)
        : this.#dropMany(write, step);
    if (change !== undefined) this.moves.tagChanged(change, step);
    const answer = { kind: 'client/shard-done', id, version, keys: [] } as const;
    return this.#answerOrHold({ client, id, answer, ...done }, 'invalidation', false, step);
  }

  /** Executes a write that changes a tag, or that deletes all entries. */
  #dropMany(write: Write, step: ServiceStep): Done {
    const { key } = write;
    const { store } = this.#parts;
    const keys = key === ALL_KEYS ? store.keys() : store.keysWith(key);
    step.report({ kind: 'drops', keys });
    const done = this.#execute(write, step);
    for (const one of keys) this.#tracking.changed(one, step);
    if (key === ALL_KEYS) this.moves.flushed(step);
    return done;
  }

  /** Returns the state of a tag, and creates its entry if there is none. */
  #useTag(tag: string, step: ServiceStep): StoredTag {
    const known = this.#parts.store.tagOf(tag);
    if (known !== undefined) return known;
    // It is negative, so that it differs from all values of clients.
    const generation = -1 - this.#random.uint32();
    this.#append({ key: tag, value: generation }, step);
    return { tag, generation, expiries: 0 };
  }

  /** Returns the answer to an executed write if it need not wait. Otherwise holds it for `acknowledge`. */
  #answerOrHold(
    executed: Done & Pick<Waiting, 'client' | 'id' | 'answer'>,
    kind: WriteKind,
    findsNothing: boolean,
    step: ServiceStep,
  ): ClientAnswer | undefined {
    const { shard, epoch, offset, write, answer } = executed;
    const { replicas, nearCaches } = replyWaitRule.waitsFor(kind, 'primary');
    const waitsForReplicas = this.waitsForReplicas(replicas, write.key, findsNothing);
    const wait =
      nearCaches === 'none' ? undefined : this.#tracking.waitFor(write.key, nearCaches === 'default', step);
    // This is what the client was promised, so it must not be derived from the rule that is being checked.
    const byAll = kind === 'invalidation';
    if (waitsForReplicas || wait !== undefined) {
      this.#waiting.push({ ...executed, byAll, waitsForReplicas, wait });
      return undefined;
    }
    step.report({ kind: 'acknowledged', shard, epoch, offset, ...write, byAll });
    return answer;
  }

  // The protected methods are the model's own rules. The mutants in model-mutants.ts override them.

  /** Returns whether a heartbeat is answered with a read lease. */
  protected grantsReads(isUnderLease: boolean): boolean {
    return isUnderLease;
  }

  /** Tracks the key of a fill with KEEP. */
  protected keepFilled(session: number, key: string, step: ServiceStep): void {
    this.#tracking.remember(session, key, step);
  }

  protected serves(shard: number | undefined): boolean {
    return this.#parts.copy.shard?.id === shard;
  }

  /** It makes no difference whether a delete found its key. Only a mutant looks at `_findsNothing`. */
  protected waitsForReplicas(replicas: ReplyWaits['replicas'], key: string, _findsNothing: boolean): boolean {
    return (
      replicas === 'always' || (replicas === 'if-readable' && this.#hotKeys?.shared.mustWait(key) === true)
    );
  }

  protected isTooStale(staleMs: number): boolean {
    return staleMs > MAX_STALE_MS;
  }

  protected saysLease(isUnderLease: boolean): boolean {
    return isUnderLease;
  }

  /** Near caches and the source's replicas may serve the keys of new slots until their read leases have ended. */
  protected awaitSourceLeases(step: ServiceStep): void {
    this.#tracking.awaitFormerLeases(step);
  }

  /** Returns whether a scan shows this entry. */
  protected isListed(key: string): boolean {
    return hasSlot(key) && this.#isHere(key);
  }

  /** Reads all keys for the checkers as soon as this primary serves them, before clients can overwrite them. */
  #audit(step: ServiceStep): void {
    const { resize, store } = this.#parts;
    if (!this.#isAuditDue || resize === undefined || !this.holdsLease(step)) return;
    this.#isAuditDue = false;
    for (const key of resize.keys) if (this.#isHere(key)) reportRead(store, key, step);
  }

  #isHere(key: string): boolean {
    const { shard } = this.#parts.copy;
    return shard !== undefined && this.#slots?.ownerOf(slotOf(key)) === shard.id;
  }

  #shareHotKeys(step: ServiceStep): void {
    if (this.#hotKeys === undefined) return;
    const { copy } = this.#parts;
    const followers = copy.followers(step.clocks);
    const hasCopies = followers.some(({ isInSync }) => isInSync);
    const keys = this.#hotKeys.tick(copy, (key) => hasCopies && this.#isHere(key), step.clocks);
    this.#tracking.tellHotKeys(
      keys,
      followers.map(({ node }) => node),
      step,
    );
  }

  #readForNear(
    session: number,
    question: Extract<NearQuestion, { kind: 'read' }>,
    step: ServiceStep,
  ): NearAnswer {
    const { id, key, sentMs, keeps } = question;
    const owner = this.#slots?.ownerOf(slotOf(key));
    const primary = this.#topology?.shards.find((one) => one.id === owner)?.primary?.node;
    const isPrimary = this.#isHere(key) && this.holdsLease(step);
    const isUnderLease = isPrimary || this.#replicaReads.isExact(key, step);
    const value = isUnderLease ? this.#parts.store.read(key) : undefined;
    if (isPrimary && (value !== undefined || !keeps)) this.#tracking.remember(session, key, step);
    if (isUnderLease && !isPrimary) step.mark('replica-read');
    const copyOf = this.#shardEpoch();
    return { kind: 'read', id, key, sentMs, copyOf, value, isUnderLease, mayKeep: isPrimary, primary };
  }

  /** The reply to a fill waits for nobody, and promises nothing about other copies of the key. */
  #fillForNear(
    session: number,
    { key, value, stamp }: Extract<NearQuestion, { kind: 'fill' }>,
    step: ServiceStep,
  ): NearAnswer {
    const mayWrite = this.#isHere(key) && this.holdsLease(step) && this.#takesWrites(step);
    const isAccepted = mayWrite && !this.#parts.store.entries.has(key);
    if (isAccepted) {
      this.#execute({ key, value }, step);
      this.keepFilled(session, key, step);
      this.#pushValue(key, step);
    }
    return { kind: 'filled', key, value, stamp, copyOf: this.#shardEpoch(), isAccepted };
  }

  #pushValue(key: string, step: ServiceStep): void {
    const value = this.#isHere(key) && this.holdsLease(step) ? this.#parts.store.read(key) : undefined;
    if (value !== undefined)
      this.#tracking.pushValue({ kind: 'value', key, value, copyOf: this.#shardEpoch() }, step);
  }

  #shardEpoch(): ShardEpoch {
    const { shard } = this.#parts.copy;
    return { shard: shard?.id ?? 0, epoch: shard?.epoch ?? 0 };
  }

  #readHere(question: KeyQuestion, isUnderLease: boolean, step: ServiceStep): ClientAnswer {
    const staleMs = isUnderLease ? 0 : this.#parts.copy.staleMs(step.clocks);
    return this.#read(question, staleMs, isUnderLease, step);
  }

  #read({ id, key }: KeyQuestion, staleMs: number, isUnderLease: boolean, step: ServiceStep): ClientAnswer {
    if (!isUnderLease && this.isTooStale(staleMs)) return { kind: 'client/down', id };
    if (!isUnderLease) step.mark('stale-read');
    const value = this.#parts.store.read(key);
    return { kind: 'client/done', id, value, isUnderLease: this.saysLease(isUnderLease) };
  }

  /** Executes the write of a client. */
  #execute(write: Write, step: ServiceStep): Done {
    const done = this.#append(write, step);
    this.#loadLeases.changed(write.key, write.value === undefined, step);
    this.#tracking.changed(write.key, step);
    this.#hotKeys?.written(write.key, step.clocks);
    return done;
  }

  #append(write: Write, step: ServiceStep, cause?: MoveCause): Done {
    const { store, copy } = this.#parts;
    const { id, epoch } = copy.shard as Shard;
    store.do(write);
    this.moves.wrote(write);
    const of = { shard: id, epoch, offset: copy.append(write) };
    const members = store.entryOf(write.key)?.members;
    step.report({
      kind: 'wrote',
      ...of,
      ...write,
      ...(members && { members }),
      ...(cause && { cause }),
      monotonicMs: step.clocks.monotonicMs,
    });
    return { ...of, write };
  }

  /** Deletes a key that is missing here. Replicas may still have it, so they must confirm this delete too. */
  #deleteNothing(key: string, shard: Shard, step: ServiceStep): Done {
    const of = { shard: shard.id, epoch: shard.epoch, offset: this.#parts.copy.held?.offset ?? 0 };
    step.report({ kind: 'deleted-nothing', ...of, key });
    this.#loadLeases.changed(key, true, step);
    this.#tracking.changed(key, step);
    return { ...of, write: { key, value: undefined } };
  }

  /** Once the replicas have caught up, releases the write lease and proposes the next primary in the same step. */
  #continueHandOver({ clocks, agentOutbox, report }: ServiceStep): void {
    const { agent, copy } = this.#parts;
    const next = this.#handOver?.outcome(copy, clocks, this.#waiting.length > 0);
    if (next === undefined) return;
    this.#handOver = undefined;
    if (isRefusal(next)) return;
    report({ kind: 'hands-over', shard: next.shard, epoch: next.epoch, to: next.to });
    agent.release(clocks, agentOutbox);
    this.#handedOver = agent.propose([next], clocks, agentOutbox);
  }

  #takesWrites({ clocks }: ServiceStep): boolean {
    const isPaused = this.#handOver !== undefined || this.moves.pausesWrites;
    return !isPaused && this.#parts.copy.mayWrite(clocks);
  }

  #isUnderLease(shard: number, epoch: number, { clocks, agentOutbox }: ServiceStep): boolean {
    return this.#parts.agent.mayWrite(shard, epoch, clocks, agentOutbox);
  }
}
