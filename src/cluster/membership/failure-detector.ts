/**
 * Probes one member per period and returns those that did not answer, not even to the helpers that are asked after a
 * timeout. A helper forwards the ack, or sends a nack shortly before the period ends. A node that gets neither has
 * reason to doubt itself: each missing nack raises its slowness, each ack lowers it. Periods and timeouts are slowness
 * + 1 times as long.
 *
 * Members are probed in a random order that is drawn again each round.
 */
import type { RandomSource } from '../../base/index.js';
import type { Incarnation, NodeId, NodeLife } from '../../topology/index.js';
import type { Claim } from './member.js';
import type { UnsentMessage } from './messages.js';
import { membershipTiming } from './timing.js';

const MAX_SLOWNESS = 8;
/** Part of the probe's time after which a helper sends a nack. */
const NACK_SHARE = 0.8;
/** More requests of other members at a time are ignored. */
const MAX_RELAYED = 64;

interface Probe extends NodeLife {
  readonly sequence: number;
  readonly timeoutAtMs: number;
  readonly endAtMs: number;
  helpers: number;
  nacksMissing: number;
}

/** A ping for another member. */
interface RelayedPing {
  readonly asker: NodeId;
  readonly sequence: number;
  readonly endAtMs: number;
}

/** A function, since the list is seldom needed. */
type Alive = () => readonly Claim[];
type Send = (to: NodeId, message: UnsentMessage) => void;

export class Prober {
  readonly #random: RandomSource;
  #slowness = 0;
  #sequence = 0;
  #probe: Probe | undefined;
  #nextAtMs = 0;
  #round: NodeId[] = [];
  readonly #relayed = new Map<number, RelayedPing>();

  constructor(random: RandomSource) {
    this.#random = random;
  }

  get slowness(): number {
    return this.#slowness;
  }

  /** This node may be slow itself. */
  raiseSlowness(by = 1): void {
    this.#slowness = Math.min(MAX_SLOWNESS, this.#slowness + by);
  }

  /** Returns a member that could not be reached. */
  tick(nowMs: number, alive: Alive, send: Send): NodeLife | undefined {
    for (const [own, relayed] of this.#relayed) {
      if (nowMs < relayed.endAtMs) continue;
      this.#relayed.delete(own);
      send(relayed.asker, { kind: 'swim/nack', sequence: relayed.sequence });
    }
    const probe = this.#probe;
    if (probe !== undefined) {
      if (nowMs >= probe.endAtMs) {
        this.#probe = undefined;
        this.raiseSlowness(probe.helpers === 0 ? 1 : probe.nacksMissing);
        this.#begin(nowMs, alive, send);
        return probe;
      }
      if (nowMs >= probe.timeoutAtMs && probe.helpers === 0) this.#askHelpers(probe, alive, send);
    } else if (nowMs >= this.#nextAtMs) {
      this.#begin(nowMs, alive, send);
    }
    return undefined;
  }

  /** An answer to a probe of this node, or to one that it made for another member. */
  acked(sequence: number, life: Incarnation, send: Send): void {
    const relayed = this.#relayed.get(sequence);
    if (relayed !== undefined) {
      this.#relayed.delete(sequence);
      send(relayed.asker, { kind: 'swim/ack', sequence: relayed.sequence, life });
    } else if (this.#probe?.sequence === sequence && this.#probe.incarnation === life) {
      this.#probe = undefined;
      this.#slowness = Math.max(0, this.#slowness - 1);
    }
  }

  nacked(sequence: number): void {
    const probe = this.#probe;
    if (probe?.sequence === sequence && probe.nacksMissing > 0) probe.nacksMissing--;
  }

  asked(
    asker: NodeId,
    { sequence, target, life }: { sequence: number; target: NodeId; life: Incarnation },
    nowMs: number,
    send: Send,
  ): void {
    if (this.#relayed.size >= MAX_RELAYED) return;
    const own = ++this.#sequence;
    const { periodMs, probeTimeoutMs } = membershipTiming;
    this.#relayed.set(own, { asker, sequence, endAtMs: nowMs + NACK_SHARE * (periodMs - probeTimeoutMs) });
    send(target, { kind: 'swim/ping', sequence: own, life });
  }

  #begin(nowMs: number, alive: Alive, send: Send): void {
    const periodMs = membershipTiming.periodMs * (this.#slowness + 1);
    this.#nextAtMs = nowMs + periodMs;
    const target = this.#next(alive);
    if (target === undefined) return;
    const { node, incarnation } = target;
    const sequence = ++this.#sequence;
    this.#probe = {
      node,
      incarnation,
      sequence,
      timeoutAtMs: nowMs + membershipTiming.probeTimeoutMs * (this.#slowness + 1),
      endAtMs: nowMs + periodMs,
      helpers: 0,
      nacksMissing: 0,
    };
    send(node, { kind: 'swim/ping', sequence, life: incarnation });
  }

  #askHelpers(probe: Probe, alive: Alive, send: Send): void {
    const others = shuffled(
      alive().filter(({ node, state }) => node !== probe.node && state === 'alive'),
      this.#random,
    );
    const helpers = others.slice(0, membershipTiming.helpers);
    const { sequence, node: target, incarnation: life } = probe;
    for (const { node } of helpers) send(node, { kind: 'swim/ask', sequence, target, life });
    // So that helpers are asked once, even if there are none.
    probe.helpers = Math.max(1, helpers.length);
    probe.nacksMissing = helpers.length;
  }

  #next(alive: Alive): Claim | undefined {
    const members = alive();
    for (let rounds = 0; rounds < 2; rounds++) {
      for (let id = this.#round.pop(); id !== undefined; id = this.#round.pop()) {
        const claim = members.find(({ node }) => node === id);
        if (claim !== undefined) return claim;
      }
      this.#round = shuffled(
        members.map(({ node }) => node),
        this.#random,
      );
    }
    return undefined;
  }
}

function shuffled<T>(items: readonly T[], random: RandomSource): T[] {
  const all = [...items];
  for (let at = all.length - 1; at > 0; at--) {
    const other = random.below(at + 1);
    const item = all[at] as T;
    all[at] = all[other] as T;
    all[other] = item;
  }
  return all;
}
