/**
 * Which nodes exist and which of them are alive, by SWIM with extensions of Lifeguard. Each period it pings a member,
 * directly and then through others; one that does not answer is suspected, and dead unless it refutes that in time.
 * Claims travel with all messages. The load of a node does not depend on the size of the cluster.
 *
 * Its time advances by at most half a period per tick, so that a node that was stopped does not take the others for
 * dead. Members believe a node without a cluster only what it says of itself, since it may know nodes of another one.
 *
 * Source: A. Das et al., SWIM (2002); A. Dadgar et al., Lifeguard (2017).
 */

import { addressText, assert, type RandomSource } from '../../base/index.js';
import type { NodeId, NodeLife, TopologyNode } from '../../topology/index.js';
import { noteEvent } from '../agent-events.js';
import type { Clocks, Outbox } from '../step.js';
import { Gossip } from './gossip.js';
import { type Claim, compareLives, isDuplicate, isNewer, type MemberState } from './member.js';
import type { SwimMessage, UnsentMessage } from './messages.js';
import { Prober } from './prober.js';
import { Suspicion } from './suspicion.js';
import { membershipTiming } from './timing.js';

export interface MembershipOptions {
  readonly self: TopologyNode;
  readonly random: RandomSource;
}

/** Far more than a cluster has. */
const MAX_MEMBERS = 4_096;
const GOSSIP_MS = 200;
const GOSSIP_TO = 3;
/** Repairs what gossip missed. */
const EXCHANGE_MS = 30_000;
/** For dead nodes outside the topology; by then no claim about them is on its way. */
const FORGET_MS = 120_000;
/** Interval of the search for missing nodes. */
const SEEK_MS = 1_000;

export class Membership {
  readonly #random: RandomSource;
  readonly #members = new Map<NodeId, Claim>();
  readonly #suspicions = new Map<NodeId, Suspicion>();
  readonly #gossip = new Gossip();
  readonly #prober: Prober;
  #self: Claim;
  /** '@HOST:PORT' */
  #seeds: readonly string[] = [];
  /** Undefined until the topology is known. */
  #clusterNodes: ReadonlySet<NodeId> | undefined;
  /** When each dead member died, and when others left. */
  readonly #goneMs = new Map<NodeId, number>();
  /** Advances by at most half a period per tick. */
  #nowMs = 0;
  #lastTickMs: number | undefined;
  #gossipAtMs = 0;
  #exchangeAtMs: number;
  #seekAtMs = 0;

  constructor({ self, random }: MembershipOptions) {
    this.#random = random;
    this.#self = { ...self, state: 'alive', assertion: 0 };
    this.#exchangeAtMs = random.below(EXCHANGE_MS);
    this.#prober = new Prober(random);
    this.#gossip.add(this.#self);
  }

  /** HOST:PORT of the buses at which missing nodes are looked for. */
  seek(addresses: readonly string[]): void {
    const own = addressText(this.#self.host, this.#self.busPort);
    this.#seeds = [...new Set(addresses)]
      .filter((address) => address !== own)
      .map((address) => `@${address}`);
  }

  /** The nodes of the topology. The first call drops all others, which may be of another cluster. */
  setClusterNodes(nodes: readonly NodeId[]): void {
    const isFirst = this.#clusterNodes === undefined;
    this.#clusterNodes = new Set(nodes);
    if (isFirst)
      for (const node of [...this.#members.keys()]) if (!this.#isClusterNode(node)) this.#drop(node);
  }

  /** Whether the newest incarnation of the node is dead or has left, or the node is unknown. */
  isGone(node: NodeId): boolean {
    if (node === this.#self.node) return false;
    const state = this.#members.get(node)?.state;
    return state !== 'alive' && state !== 'suspect';
  }

  /** Undefined if this incarnation was never heard of; 'dead' if a later one is known. */
  stateOf({ node, incarnation }: NodeLife): MemberState | undefined {
    const claim = node === this.#self.node ? this.#self : this.#members.get(node);
    if (claim === undefined) return undefined;
    const lives = compareLives(claim.incarnation, incarnation);
    return lives === 0 ? claim.state : lives > 0 ? 'dead' : undefined;
  }

  /** Whether it is alive and says that its main thread hangs. */
  isHung({ node, incarnation }: NodeLife): boolean {
    const claim = node === this.#self.node ? this.#self : this.#members.get(node);
    return claim?.isHung === true && claim.incarnation === incarnation && claim.state === 'alive';
  }

  /** Tells the others whether the main thread of this node hangs. */
  setHung(isHung: boolean): void {
    const { isHung: wasHung = false, ...self } = this.#self;
    if (isHung === wasHung) return;
    this.#self = { ...self, assertion: self.assertion + 1, ...(isHung && { isHung }) };
    this.#gossip.add(this.#self);
  }

  /** The newest incarnation of the node, if that is alive. */
  aliveAs(node: NodeId): TopologyNode | undefined {
    const claim = node === this.#self.node ? this.#self : this.#members.get(node);
    return claim?.state === 'alive' ? recordOf(claim) : undefined;
  }

  /** Whether it is gone and another node has its address. */
  isReplaced(known: TopologyNode | undefined): boolean {
    if (known === undefined || !this.isGone(known.node)) return false;
    const { node, host, busPort } = known;
    for (const claim of this.claims()) {
      if (claim.state === 'alive' && claim.node !== node && claim.host === host && claim.busPort === busPort)
        return true;
    }
    return false;
  }

  /** What is known of all nodes, beginning with this one. */
  *claims(): Generator<Claim> {
    yield this.#self;
    yield* this.#members.values();
  }

  /** From 0, for a healthy node, to 8. */
  get slowness(): number {
    return this.#prober.slowness;
  }

  tick({ monotonicMs }: Clocks, outbox: Outbox<SwimMessage>): void {
    const passedMs = monotonicMs - (this.#lastTickMs ?? monotonicMs);
    this.#lastTickMs = monotonicMs;
    this.#nowMs += Math.min(passedMs, membershipTiming.periodMs / 2);
    const nowMs = this.#nowMs;
    this.#endSuspicions(outbox);
    const failed = this.#prober.tick(
      nowMs,
      () => this.#alive(),
      (to, message) => this.#send(to, message, outbox),
    );
    if (failed !== undefined) this.#suspect(failed, outbox);
    if (nowMs >= this.#seekAtMs) {
      this.#seekAtMs = nowMs + SEEK_MS;
      this.#seek(outbox);
    }
    if (nowMs >= this.#gossipAtMs && this.#gossip.size > 0) {
      this.#gossipAtMs = nowMs + GOSSIP_MS;
      for (const { node } of this.#randomMembers(GOSSIP_TO))
        this.#send(node, { kind: 'swim/gossip' }, outbox);
    }
    if (nowMs >= this.#exchangeAtMs) {
      this.#exchangeAtMs = nowMs + EXCHANGE_MS / 2 + this.#random.below(EXCHANGE_MS);
      this.#forget();
      for (const { node } of this.#randomMembers(1)) this.#exchange(node, false, outbox);
    }
  }

  /** `isStranger`: the sender has no cluster, unlike this node. */
  receive(sender: NodeLife, message: SwimMessage, outbox: Outbox<SwimMessage>, isStranger = false): void {
    const from = sender.node;
    for (const claim of message.news) if (!isStranger || claim.node === from) this.#takeClaim(claim, outbox);
    const state = this.stateOf(sender);
    // The sender has missed the claims about itself.
    if ((state === undefined || state === 'dead') && message.kind !== 'swim/exchange')
      this.#exchange(from, false, outbox);
    const send = (to: NodeId, answer: UnsentMessage): void => this.#send(to, answer, outbox);
    switch (message.kind) {
      case 'swim/ping': {
        const { sequence } = message;
        // The sender does not know of this incarnation.
        if (message.life !== this.#self.incarnation) this.#gossip.add(this.#self);
        send(from, { kind: 'swim/ack', sequence, life: this.#self.incarnation });
        break;
      }
      case 'swim/ack':
        this.#prober.acked(message.sequence, message.life, send);
        break;
      case 'swim/ask':
        this.#prober.asked(from, message, this.#nowMs, send);
        break;
      case 'swim/nack':
        this.#prober.nacked(message.sequence);
        break;
      case 'swim/exchange':
        if (!message.isAnswer) this.#exchange(from, true, outbox);
        break;
      case 'swim/gossip':
        break;
    }
  }

  /**
   * Takes the node for dead without suspecting it first, because a supervisor or an operator says so. Returns false if the
   * node has announced its shutdown, or if this is not its newest known incarnation.
   */
  exited({ node, incarnation }: NodeLife, outbox: Outbox<SwimMessage>): boolean {
    const believed = this.#members.get(node);
    if (believed?.incarnation !== incarnation || believed.state === 'left') return false;
    this.#declareDead(believed, outbox);
    return true;
  }

  /**
   * Announces that this node is about to stop. Every member is told directly, because those that could pass the news on
   * may be stopping too. Nothing else may be called afterwards.
   */
  leave(outbox: Outbox<SwimMessage>): void {
    this.#self = { ...this.#self, state: 'left' };
    for (const { node } of this.#alive()) outbox.send(node, { kind: 'swim/gossip', news: [this.#self] });
  }

  /** Believes and forwards a newer claim. */
  #takeClaim(claim: Claim, outbox: Outbox<SwimMessage>): void {
    const { node } = claim;
    if (node === this.#self.node) {
      this.#takeClaimAboutSelf(claim, outbox);
      return;
    }
    const believed = this.#members.get(node);
    if (believed !== undefined && isDuplicate(claim, believed)) {
      // Each of the two must hear of the other at its own address: other members tell it of one of them only.
      this.#introduce(believed, claim, outbox);
      this.#introduce(claim, believed, outbox);
    }
    if (believed === undefined) {
      const isOfUse = isThere(claim) || this.#isClusterNode(node);
      if (isOfUse && this.#members.size < MAX_MEMBERS) this.#setClaim(claim, outbox);
    } else if (isNewer(claim, believed)) {
      this.#setClaim(claim, outbox);
    } else if (isSameSuspicion(claim, believed) && this.#suspicions.get(node)?.confirm(claim.by)) {
      // Other members count this suspicion, too.
      this.#gossip.add(claim);
    }
  }

  #introduce(other: Claim, { host, busPort }: Claim, outbox: Outbox<SwimMessage>): void {
    outbox.send(`@${addressText(host, busPort)}`, { kind: 'swim/gossip', news: [other] });
  }

  #takeClaimAboutSelf(claim: Claim, outbox: Outbox<SwimMessage>): void {
    const { incarnation, assertion, state } = this.#self;
    const lives = compareLives(claim.incarnation, incarnation);
    if (lives > 0) {
      outbox.note(
        `Another process is running as ${claim.node} with incarnation ${claim.incarnation}. This process is incarnation ${incarnation}.`,
      );
    } else if (lives === 0 && state === 'alive' && claim.state !== 'alive' && claim.assertion >= assertion) {
      this.#self = { ...this.#self, assertion: claim.assertion + 1 };
      this.#gossip.add(this.#self);
      this.#prober.raiseSlowness();
      outbox.note(
        `Refuted a claim${claim.by === undefined ? '' : ` by ${claim.by}`} that this node is ${claim.state}.`,
      );
    } else if (lives < 0) {
      this.#gossip.add(this.#self);
    }
  }

  #setClaim(claim: Claim, outbox: Outbox<SwimMessage>): void {
    const { node, state, by } = claim;
    const before = this.#members.get(node);
    this.#members.set(node, claim);
    this.#gossip.add(claim);
    this.#suspicions.delete(node);
    if (isThere(claim)) this.#goneMs.delete(node);
    else if (!this.#goneMs.has(node)) this.#goneMs.set(node, this.#nowMs);
    if (state === 'suspect') {
      const { suspicionFactor, periodMs } = membershipTiming;
      const suspicion = new Suspicion(
        this.#nowMs,
        by ?? '',
        this.#members.size + 1,
        suspicionFactor,
        periodMs,
      );
      this.#suspicions.set(node, suspicion);
    }
    if (before?.state !== state || before.incarnation !== claim.incarnation) {
      const suspicion = state === 'suspect' && by !== undefined && { suspectedBy: by };
      noteEvent(outbox, { kind: 'member-changed', node, state, ...suspicion });
    }
  }

  #forget(): void {
    for (const [node, sinceMs] of this.#goneMs) {
      if (this.#isClusterNode(node) || this.#nowMs - sinceMs < FORGET_MS) continue;
      this.#drop(node);
    }
  }

  #drop(node: NodeId): void {
    this.#members.delete(node);
    this.#suspicions.delete(node);
    this.#goneMs.delete(node);
    this.#gossip.drop(node);
  }

  /** True for all until the topology is known. */
  #isClusterNode(node: NodeId): boolean {
    return this.#clusterNodes?.has(node) ?? true;
  }

  #suspect({ node, incarnation }: NodeLife, outbox: Outbox<SwimMessage>): void {
    const believed = this.#members.get(node);
    if (believed?.incarnation !== incarnation) return;
    const claim: Claim = { ...believed, state: 'suspect', by: this.#self.node };
    if (believed.state === 'alive') {
      this.#setClaim(claim, outbox);
      this.#send(node, { kind: 'swim/gossip' }, outbox);
    } else if (believed.state === 'suspect') {
      this.#takeClaim(claim, outbox);
    }
  }

  #endSuspicions(outbox: Outbox<SwimMessage>): void {
    for (const [node, suspicion] of this.#suspicions) {
      if (suspicion.endMs > this.#nowMs) continue;
      const believed = this.#members.get(node);
      assert(believed?.state === 'suspect', 'a member with a suspicion is suspect');
      this.#declareDead(believed, outbox);
    }
  }

  #declareDead({ by: _, ...claim }: Claim, outbox: Outbox<SwimMessage>): void {
    this.#setClaim({ ...claim, state: 'dead' }, outbox);
  }

  /**
   * Looks for missing and dead nodes, one at a time, so that parts of the cluster find each other again after a cut.
   */
  #seek(outbox: Outbox<SwimMessage>): void {
    const known = new Set(this.#alive().map(({ host, busPort }) => `@${addressText(host, busPort)}`));
    const missing = this.#seeds.filter((seed) => !known.has(seed));
    for (const { node, state } of this.#members.values()) if (state === 'dead') missing.push(node);
    const first = this.#random.below(Math.max(1, missing.length));
    // A node that knows no other looks for all of them.
    const count = known.size === 0 ? missing.length : Math.min(1, missing.length);
    for (let i = 0; i < count; i++) {
      this.#exchange(missing[(first + i) % missing.length] as NodeId, false, outbox);
    }
  }

  #exchange(to: NodeId, isAnswer: boolean, outbox: Outbox<SwimMessage>): void {
    outbox.send(to, { kind: 'swim/exchange', isAnswer, news: [...this.claims()] });
  }

  #send(to: NodeId, message: UnsentMessage, outbox: Outbox<SwimMessage>): void {
    const news = this.#gossip.take(this.#members.size + 1);
    const believed = this.#members.get(to);
    // A suspected node can then refute it, and a suspecting one hears the refutation.
    if (believed !== undefined && believed.state !== 'alive' && !news.includes(believed)) news.push(believed);
    if (message.kind === 'swim/ack' && !news.includes(this.#self)) news.push(this.#self);
    outbox.send(to, { ...message, news } as SwimMessage);
  }

  /** Members that are alive or suspected. */
  #alive(): Claim[] {
    return [...this.#members.values()].filter(isThere);
  }

  /** Up to `count` members, drawn at random. */
  #randomMembers(count: number): Claim[] {
    const from = this.#alive();
    const chosen: Claim[] = [];
    while (chosen.length < count && from.length > 0) {
      chosen.push(...from.splice(this.#random.below(from.length), 1));
    }
    return chosen;
  }
}

function isThere({ state }: Claim): boolean {
  return state === 'alive' || state === 'suspect';
}

function recordOf({ node, incarnation, host, port, busPort, zone, holdsData }: Claim): TopologyNode {
  return { node, incarnation, host, port, busPort, zone, holdsData };
}

function isSameSuspicion(claim: Claim, believed: Claim): claim is Claim & { readonly by: NodeId } {
  return (
    claim.state === 'suspect' &&
    believed.state === 'suspect' &&
    claim.by !== undefined &&
    claim.incarnation === believed.incarnation &&
    claim.assertion === believed.assertion
  );
}
