/**
 * A simulated near cache that sends no heartbeats. Only its hits ask for read leases, and it is idle from time to time.
 *
 *   hit ── the read lease holds ──> served, and renewed once if half of the read lease has passed
 *    └──── it does not ──> waits for a request that is sent later ── the count matches, and the entry is still there ──> served
 *
 * It also fills the keys that it finds missing, and keeps those values. The protected methods are its rules, which the
 * mutants in on-demand-mutants.ts override.
 */

import type { RandomSource } from '#layers/base';
import { DEFAULT_READ_LEASE_MS } from '#layers/base';
import type { NodeId } from '#layers/topology';
import type { HostClocks } from '../../program.js';
import { pick } from '../../random-streams.js';
import { NEAR_KEYS, type NearAnswer } from './messages.js';
import { type NearConnection, NearReader, type ReaderEffects, type ReadValue } from './near-reader.js';

const PROBE_MS = 350;
/** The share of the ticks in which the reader becomes idle. */
const IDLE_PERCENT = 2;
const MAX_IDLE_MS = 1_500;

export type Grant = Extract<NearAnswer, { kind: 'grant' }>;

export interface WaitingHit {
  readonly id: number;
  readonly key: string;
  readonly entry: ReadValue;
  /** The number of requests that had been sent when the read began. */
  readonly sentBefore: number;
}

/** The requests for read leases on one connection. */
class Requests {
  sent = 0;
  /** The number of the unanswered request that hits have sent, or 0. */
  inFlight = 0;
  waiting: WaitingHit[] = [];
  renewAtMs = Number.POSITIVE_INFINITY;
  /** The last time at which a hit began or ended. */
  usedMs = Number.NEGATIVE_INFINITY;
  needsConfirmation = false;
}

/** Returns a reader with heartbeats, with short or long read leases, or with both lengths on the same connection. */
export function drawReader(
  life: string,
  nodes: readonly NodeId[],
  nextId: () => number,
  random: RandomSource,
): NearReader {
  const lengthsMs = pick(random, [undefined, [100], [100], [100], [500], [100, 500]]);
  return lengthsMs === undefined
    ? new NearReader(life, nodes, nextId)
    : new OnDemandReader(life, nodes, nextId, lengthsMs);
}

export class OnDemandReader extends NearReader {
  protected override readonly keeps = true;
  protected readonly lengthsMs: readonly number[];
  readonly #requests = new WeakMap<NearConnection, Requests>();
  #idleUntilMs = Number.NEGATIVE_INFINITY;

  constructor(life: string, nodes: readonly NodeId[], nextId: () => number, lengthsMs: readonly number[]) {
    super(life, nodes, nextId);
    this.lengthsMs = lengthsMs;
  }

  override tick(clocks: HostClocks, effects: ReaderEffects): void {
    const nowMs = this.clock.now(clocks.monotonicMs, clocks.wallMs);
    if (this.random.below(100) < IDLE_PERCENT) this.#idleUntilMs = nowMs + this.random.below(MAX_IDLE_MS);
    super.tick(clocks, effects);
    // It reads more often than a reader with heartbeats, so that it has values for most of a short run.
    const key = pick(this.random, NEAR_KEYS);
    if (!this.readNear(key, nowMs, effects)) this.fetch(key, nowMs, effects);
    for (const connection of this.connections) {
      if (connection?.lease.holds(nowMs) !== true) continue;
      const idleMs = nowMs - this.#requestsOf(connection).usedMs;
      effects.report({ kind: 'holds-read-lease', leaseMs: Math.max(...this.lengthsMs), idleMs });
    }
  }

  protected override readNear(key: string, nowMs: number, effects: ReaderEffects): boolean {
    if (nowMs < this.#idleUntilMs) return true;
    const entry = this.near.get(key, nowMs);
    if (entry === undefined) return false;
    const { connection } = entry;
    const requests = this.#requestsOf(connection);
    const hit = { id: this.nextId(), key, entry, sentBefore: requests.sent };
    requests.usedMs = nowMs;
    effects.report({ kind: 'read-began', id: hit.id, key });
    if (this.holds(entry, nowMs)) {
      this.#serve(hit, 'near-hit', effects);
      if (nowMs >= requests.renewAtMs) this.ask(connection, nowMs, effects);
    } else {
      requests.waiting.push(hit);
      this.ask(connection, nowMs, effects);
    }
    return true;
  }

  protected override take(
    connection: NearConnection,
    answer: NearAnswer,
    nowMs: number,
    effects: ReaderEffects,
  ): void {
    const dropped = answer.kind === 'push' && answer.isLeased ? answer.key : undefined;
    if (dropped !== undefined && this.near.has(dropped, nowMs))
      this.send(connection, { kind: 'next', key: dropped }, nowMs, effects);
    super.take(connection, answer, nowMs, effects);
    if (answer.kind === 'grant') this.#granted(connection, answer, nowMs, effects);
    else if (answer.kind === 'push') {
      if (answer.isLeased) this.#requestsOf(connection).needsConfirmation = true;
      else effects.report({ kind: 'unleased-push', holdsLease: connection.lease.holds(nowMs) });
    } else if (answer.kind === 'read' && answer.mayKeep && answer.value === undefined) {
      const fill = { kind: 'fill', key: answer.key, value: this.nextId(), stamp: this.stamp() } as const;
      this.send(connection, fill, nowMs, effects);
    } else if (answer.kind === 'value') {
      const { key, value, copyOf } = answer;
      effects.mark('value-pushed');
      this.enter(key, { value, copyOf, connection }, this.stamp(), nowMs);
    } else if (answer.kind === 'filled' && this.keepsFill(answer.isAccepted)) {
      const { key, value, copyOf, stamp } = answer;
      effects.mark('fill-kept');
      this.enter(key, { value, copyOf, connection }, stamp, nowMs);
    }
  }

  protected override confirm(connection: NearConnection, nowMs: number, effects: ReaderEffects): void {
    if (this.#requestsOf(connection).needsConfirmation) this.#request(connection, 0, nowMs, effects);
  }

  protected override keepAlive(connection: NearConnection, nowMs: number, effects: ReaderEffects): void {
    // A slow reader confirms its pushes only here.
    this.confirm(connection, nowMs, effects);
    if (nowMs - connection.beatMs < PROBE_MS) return;
    connection.beatMs = nowMs;
    this.send(connection, { kind: 'probe' }, nowMs, effects);
  }

  /** Asks for a read lease, unless such a request is in flight. */
  protected ask(connection: NearConnection, nowMs: number, effects: ReaderEffects): void {
    const requests = this.#requestsOf(connection);
    if (requests.inFlight !== 0) return;
    requests.renewAtMs = Number.POSITIVE_INFINITY;
    this.#request(connection, pick(this.random, this.lengthsMs), nowMs, effects);
    requests.inFlight = requests.sent;
  }

  /** Extends the read lease. Returns false if the values of this connection may be stale. */
  protected extend({ lease }: NearConnection, { sentMs, count, leaseMs }: Grant, _nowMs: number): boolean {
    return count !== undefined && lease.answered(sentMs, count, leaseMs);
  }

  protected isConfirmedBy({ sentBefore }: WaitingHit, { number }: Grant): boolean {
    return number > sentBefore;
  }

  protected isStillKept({ key, entry }: WaitingHit, nowMs: number): boolean {
    return this.near.get(key, nowMs) === entry;
  }

  protected keepsFill(isAccepted: boolean): boolean {
    return isAccepted;
  }

  #granted(connection: NearConnection, grant: Grant, nowMs: number, effects: ReaderEffects): void {
    const requests = this.#requestsOf(connection);
    if (grant.number === requests.inFlight) requests.inFlight = 0;
    if (!this.extend(connection, grant, nowMs)) {
      connection.lease.end();
      this.drop(connection.node);
      if (grant.count !== undefined) connection.lease.resumeFrom(grant.count);
      requests.waiting = [];
      return;
    }
    if (grant.leaseMs > 0) requests.renewAtMs = grant.sentMs + grant.leaseMs / 2;
    if (requests.waiting.length > 0) requests.usedMs = nowMs;
    requests.waiting = requests.waiting.filter((hit) => {
      if (!this.isConfirmedBy(hit, grant)) return true;
      if (this.isStillKept(hit, nowMs)) this.#serve(hit, 'confirmed-hit', effects);
      return false;
    });
    if (requests.waiting.length > 0) this.ask(connection, nowMs, effects);
  }

  #serve({ id, key, entry: { value, copyOf } }: WaitingHit, mark: string, effects: ReaderEffects): void {
    effects.mark(mark);
    const hasDefaultLease = Math.max(...this.lengthsMs) === DEFAULT_READ_LEASE_MS;
    effects.report({ kind: 'read', id, key, value, isUnderLease: true, copyOf, hasDefaultLease });
  }

  #request(connection: NearConnection, wantedMs: number, nowMs: number, effects: ReaderEffects): void {
    const requests = this.#requestsOf(connection);
    const { pushes } = connection.lease;
    requests.needsConfirmation = false;
    connection.beatMs = nowMs;
    const request = { kind: 'request', number: ++requests.sent, sentMs: nowMs, pushes, wantedMs } as const;
    this.send(connection, request, nowMs, effects);
  }

  #requestsOf(connection: NearConnection): Requests {
    const requests = this.#requests.get(connection) ?? new Requests();
    this.#requests.set(connection, requests);
    return requests;
  }
}
