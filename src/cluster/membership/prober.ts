/**
 * The failure detector of SWIM. It pings one member per period. If the member does not answer in time, it asks other
 * members, the helpers, to ping it too. A member that answers neither is reported as unreachable.
 *
 * A helper forwards the member's ack, or sends a nack shortly before the period ends. If neither arrives, this node may
 * itself be the slow one. So each missing nack raises its slowness, and each ack lowers it. Periods and timeouts are
 * multiplied by the slowness plus 1.
 *
 * Members are probed in a random order, which is shuffled again for each round.
 */
import type { RandomSource } from '../../base/index.js';
import type { Incarnation, NodeId, NodeLife } from '../../topology/index.js';
import type { Claim } from './member.js';
import type { UnsentMessage } from './messages.js';
import { membershipTiming } from './timing.js';

const MAX_SLOWNESS = 8;
/** A helper sends a nack when this share of the probe's time has passed. */
const NACK_SHARE = 0.8;
/** The maximum number of pings that this node relays at a time. Further requests are ignored. */
const MAX_RELAYED = 64;

interface Probe extends NodeLife {
  readonly sequence: number;
  readonly timeoutAtMs: number;
  readonly endAtMs: number;
  helpers: number;
  nacksMissing: number;
}

/** A ping that this node sends on behalf of another member. */
interface RelayedPing {
  readonly asker: NodeId;
  readonly sequence: number;
  readonly endAtMs: number;
}

/** Returns the members that are alive. This is a function because the list is seldom needed. */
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

  /** Records a sign that this node may itself be slow. */
  raiseSlowness(by = 1): void {
    this.#slowness = Math.min(MAX_SLOWNESS, this.#slowness + by);
  }

  /** Advances the current probe. Returns its member if that could not be reached. */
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

  /** Handles the answer to one of this node's own probes, or to a ping that it relayed. */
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
    // The count is at least 1 so that this step is not repeated when there are no helpers.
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
