/**
 * A small example that proves the simulator itself: nodes vote on which of them may work while a lease lasts.
 *
 *   candidate ── ask(term) ──> voters        a voter without a recent grant stores the term, then grants it
 *   worker ── renew(term, sentMs) ──> voters        extends the grant; the worker goes on while a majority granted
 *                                                   what it sent within LEASE_MS
 *
 * A grant lasts GRACE_MS on the voter's clock. For as long after its start a voter grants nothing, since it has
 * forgotten its grants. All first nodes vote; a node that lost its disk only watches.
 */
import type { NodeId } from '#layers/topology';
import type { Effects, Host, HostClocks, Life, Program, TrialSetup } from '../program.js';

const LEASE_MS = 1000;
const DRIFT = 0.05;
const GRACE_MS = Math.ceil((LEASE_MS * (1 + DRIFT)) / (1 - DRIFT)) + 5;
const RENEW_EVERY_MS = 250;
/** After that a candidate gives up. */
const PATIENCE_MS = 400;

/** Random time between two attempts, so that candidates seldom compete. */
const SPREAD_MS = 5000;

export type LeaseMessage =
  | { readonly kind: 'ask'; readonly term: number; readonly life: string; readonly sentMs: number }
  | { readonly kind: 'renew'; readonly term: number; readonly life: string; readonly sentMs: number }
  | { readonly kind: 'granted'; readonly term: number; readonly life: string; readonly sentMs: number }
  | { readonly kind: 'refused'; readonly term: number };

export interface LeaseState {
  readonly term: number;
  readonly holder: NodeId;
}

export interface LeaseFact {
  readonly kind: 'works';
  readonly term: number;
}

type LeaseEffects = Effects<LeaseMessage, LeaseState, LeaseFact>;
type LeaseRole =
  | { readonly kind: 'waits'; readonly untilMs: number }
  | { readonly kind: 'asks'; readonly sinceMs: number; readonly grants: Map<NodeId, number> }
  | { readonly kind: 'works'; readonly grants: Map<NodeId, number> };

export function leaseProgram({ nodes }: TrialSetup): Program<LeaseMessage, LeaseState, LeaseFact> {
  return { start: (host) => new LeaseLife(host, nodes) };
}

export class LeaseLife implements Life<LeaseMessage, LeaseState, LeaseFact> {
  readonly #host: Host<LeaseState>;
  readonly #voters: readonly NodeId[];
  #state: LeaseState;
  #persists = 0;
  /** The last confirmed write. */
  #kept = 0;
  #hasFailed = false;
  /** The last grant of this life, or its start, on the voter's clock. */
  #promisedMs: number;
  #promisedTo: NodeId = '';
  #role: LeaseRole;
  #renewedMs = 0;

  constructor(host: Host<LeaseState>, voters: readonly NodeId[]) {
    this.#host = host;
    this.#voters = voters;
    this.#state = host.disk.kind === 'kept' ? host.disk.state : { term: 0, holder: '' };
    this.#promisedMs = this.voterMs(host.clocks);
    this.#role = this.#waiting(host.clocks);
  }

  tick(clocks: HostClocks, effects: LeaseEffects): void {
    const role = this.#role;
    const holderMs = this.workerMs(clocks);
    if (this.#hasFailed) this.#keep(this.#state, effects);
    if (role.kind === 'works') {
      if (!this.#isMajority(role.grants, holderMs)) {
        effects.note(`works no more: its lease of term ${this.#state.term} is over`);
        effects.mark('lapsed');
        this.#role = this.#waiting(clocks);
        return;
      }
      effects.report({ kind: 'works', term: this.#state.term });
      if (holderMs - this.#renewedMs >= RENEW_EVERY_MS) this.#tellVoters('renew', holderMs, effects);
    } else if (role.kind === 'asks') {
      if (holderMs - role.sinceMs > PATIENCE_MS) this.#role = this.#waiting(clocks);
    } else if (
      this.#isVoter &&
      clocks.monotonicMs > role.untilMs &&
      !this.hasPromised(clocks, this.#host.id)
    ) {
      this.#ask(clocks, effects);
    }
  }

  receive(from: NodeId, message: LeaseMessage, clocks: HostClocks, effects: LeaseEffects): void {
    if (message.kind === 'granted') this.takeGrant(from, message, clocks, effects);
    else if (message.kind === 'refused') this.#learnTerm(message.term, clocks, effects);
    else if (message.kind === 'ask') this.#answerAsk(from, message, clocks, effects);
    else this.#answerRenewal(from, message, clocks, effects);
  }

  persisted(number: number): void {
    this.#kept = number;
  }

  persistFailed(): void {
    this.#hasFailed = true;
  }

  get #isVoter(): boolean {
    return this.#voters.includes(this.#host.id);
  }

  #ask(clocks: HostClocks, effects: LeaseEffects): void {
    const sinceMs = this.workerMs(clocks);
    this.#keep({ term: this.#state.term + 1, holder: this.#host.id }, effects);
    this.#role = { kind: 'asks', sinceMs, grants: new Map() };
    effects.note(`asks for term ${this.#state.term}`);
    this.#tellVoters('ask', sinceMs, effects);
  }

  #answerAsk(
    from: NodeId,
    message: LeaseMessage & { kind: 'ask' },
    clocks: HostClocks,
    effects: LeaseEffects,
  ): void {
    const isOwn = from === this.#host.id && message.term === this.#state.term;
    if (message.term <= this.#state.term && !isOwn) {
      effects.send(from, { kind: 'refused', term: this.#state.term });
      return;
    }
    if (this.hasPromised(clocks, from)) return;
    if (!isOwn) this.#follow(from, message.term, clocks, effects);
    this.#promise(from, clocks);
    effects.mark('grant', from);
    this.#grant(from, message, effects);
  }

  #answerRenewal(
    from: NodeId,
    message: LeaseMessage & { kind: 'renew' },
    clocks: HostClocks,
    effects: LeaseEffects,
  ): void {
    if (message.term < this.#state.term) {
      effects.send(from, { kind: 'refused', term: this.#state.term });
      return;
    }
    if (message.term > this.#state.term) {
      if (this.hasPromised(clocks, from)) return;
      this.#follow(from, message.term, clocks, effects);
    }
    if (this.#state.holder !== from) return;
    this.#promise(from, clocks);
    this.#grant(from, message, effects);
  }

  /** To another node. A candidate that retries has not worked with its own grant. */
  protected hasPromised(clocks: HostClocks, to: NodeId): boolean {
    if (to === this.#promisedTo && to === this.#host.id) return false;
    return this.voterMs(clocks) - this.#promisedMs < GRACE_MS;
  }

  #promise(to: NodeId, clocks: HostClocks): void {
    this.#promisedMs = this.voterMs(clocks);
    this.#promisedTo = to;
  }

  #follow(holder: NodeId, term: number, clocks: HostClocks, effects: LeaseEffects): void {
    this.#role = this.#waiting(clocks);
    this.#keep({ term, holder }, effects);
  }

  /** Sent when the voter's state is on disk. */
  #grant(
    from: NodeId,
    { term, life, sentMs }: Exclude<LeaseMessage, { kind: 'refused' }>,
    effects: LeaseEffects,
  ): void {
    const grant = { kind: 'granted', term, life, sentMs } as const;
    if (this.isKept) effects.send(from, grant);
    else if (!this.#hasFailed) effects.sendAfterPersist(this.#persists, from, grant);
  }

  protected get isKept(): boolean {
    return this.#persists === this.#kept;
  }

  protected takeGrant(
    from: NodeId,
    message: LeaseMessage & { kind: 'granted' },
    clocks: HostClocks,
    effects: LeaseEffects,
  ): void {
    const role = this.#role;
    if (role.kind === 'waits' || message.term !== this.#state.term) return;
    if (message.life !== this.#host.incarnation) return;
    const holderMs = this.workerMs(clocks);
    role.grants.set(from, Math.max(message.sentMs, role.grants.get(from) ?? 0));
    if (role.kind === 'asks' && this.#isMajority(role.grants, holderMs)) {
      effects.note(`works in term ${this.#state.term}: granted by ${[...role.grants.keys()].join(' ')}`);
      effects.mark('won', from);
      this.#role = { kind: 'works', grants: role.grants };
    }
  }

  #learnTerm(term: number, clocks: HostClocks, effects: LeaseEffects): void {
    if (term <= this.#state.term) return;
    this.#role = this.#waiting(clocks);
    this.#keep({ term, holder: '' }, effects);
  }

  #tellVoters(kind: 'ask' | 'renew', sentMs: number, effects: LeaseEffects): void {
    this.#renewedMs = sentMs;
    const message = { kind, term: this.#state.term, life: this.#host.incarnation, sentMs };
    for (const voter of this.#voters) effects.send(voter, message);
  }

  #keep(state: LeaseState, effects: LeaseEffects): void {
    this.#state = state;
    this.#hasFailed = false;
    effects.persist(state, ++this.#persists);
  }

  #waiting(clocks: HostClocks): LeaseRole {
    return {
      kind: 'waits',
      untilMs: clocks.monotonicMs + this.#host.random.below(SPREAD_MS),
    };
  }

  #isMajority(grants: ReadonlyMap<NodeId, number>, nowMs: number): boolean {
    let fresh = 0;
    for (const sentMs of grants.values()) if (nowMs - sentMs < LEASE_MS) fresh++;
    return 2 * fresh > this.#voters.length;
  }

  protected voterMs(clocks: HostClocks): number {
    return clocks.monotonicMs;
  }

  protected workerMs(clocks: HostClocks): number {
    return clocks.holderMs;
  }
}
