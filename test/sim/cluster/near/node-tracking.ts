/**
 * What a simulated node remembers of clients that keep values near: their connections, who has read which key, and their
 * read leases. As in the product
 *
 * - readers of a key are told when it changes, and when the table has no room for it
 * - a new epoch tells everybody that everything has changed
 */

import { Random, READ_LEASE_MS } from '#layers/base';
import { Confirmations, ReadLeases } from '#layers/cluster';
import type { NodeId } from '#layers/topology';
import type { HostClocks } from '../../program.js';
import { textHash } from '../../random-streams.js';
import type { ClusterFact } from '../facts.js';
import { hasSlot } from '../map-store.js';
import type { NearAnswer, NearMessage, NearQuestion } from './messages.js';
import { ReliableStream } from './reliable-stream.js';

/** Fewer than clients read, so that keys are evicted. */
const MAX_KEYS = 3;
/** Share of pushes at which the connection breaks, so that the push is lost. */
const BREAK_PERCENT = 8;
/** The share of the pushes with `nolease` that are lost although the connection stays open. */
const LOSS_PERCENT = 5;
/** The client may hear of it so much later: the lease is over before. */
const HALF_OPEN_MS = 1_000;
const SILENT_MS = 2_000;

export interface TrackingStep {
  readonly clocks: HostClocks;
  mark(name: string): void;
  report(fact: ClusterFact): void;
  tell(client: NodeId, message: NearMessage): void;
}

interface Session {
  readonly id: number;
  readonly client: NodeId;
  readonly connection: string;
  readonly stream: ReliableStream<NearAnswer, NearQuestion>;
  pushes: number;
  /** This is undefined until the client asks for a read lease on demand. Heartbeats are never refused for being slow. */
  confirmations?: Confirmations;
  /** The hot keys and replicas that it was told last, joined. */
  hotKeys: string;
  heardMs: number;
}

/** What a reply waits for. */
export interface NearWait {
  /** The number by which `ReadLeases` knows the wait. */
  readonly number: number;
  readonly key: string | undefined;
  readonly sinceMs: number;
}

export class NodeTracking {
  readonly #leases: ReadLeases;
  /** By client and connection, and by id. */
  readonly #sessions = new Map<string, Session>();
  readonly #byId = new Map<number, Session>();
  #lastId = 0;
  /** By name: when the client of a former connection can hear of its end. */
  readonly #former = new Map<string, number>();
  /** Oldest first. */
  readonly #readers = new Map<string, Set<number>>();

  /** The connections that have asked for the next value of each key. */
  readonly #waiting = new Map<string, Set<number>>();

  readonly #random: Random;

  /** `life` is unique for each start of a node. */
  constructor(life: string, clocks: HostClocks) {
    this.#random = new Random(textHash(life));
    this.#leases = new ReadLeases(this.now(clocks));
  }

  /** `answer` serves a question that was read from a connection; undefined needs no answer. */
  receive(
    client: NodeId,
    message: Extract<NearMessage, { kind: 'near/question' }>,
    answer: (session: number, question: NearQuestion) => NearAnswer | undefined,
    step: TrackingStep,
  ): void {
    const { connection, segment } = message;
    const name = `${client} ${connection}`;
    let session = this.#sessions.get(name);
    if (session === undefined) {
      const formerMs = this.#former.get(name);
      if (segment.number !== 1 || formerMs !== undefined) {
        if (step.clocks.monotonicMs >= (formerMs ?? 0))
          step.tell(client, { kind: 'near/closed', connection });
        return;
      }
      const stream = new ReliableStream<NearAnswer, NearQuestion>();
      session = { id: ++this.#lastId, client, connection, stream, pushes: 0, hotKeys: '', heardMs: 0 };
      this.#sessions.set(name, session);
      this.#byId.set(session.id, session);
    }
    session.heardMs = step.clocks.monotonicMs;
    for (const question of session.stream.take(segment)) {
      const answered = answer(session.id, question);
      if (answered !== undefined) this.#send(session, answered, step);
      if (question.kind === 'end') this.#forget(session, 0);
    }
  }

  tick(step: TrackingStep): void {
    const { monotonicMs } = step.clocks;
    for (const session of this.#sessions.values()) {
      const { client, connection, stream, heardMs } = session;
      if (monotonicMs - heardMs >= SILENT_MS || stream.isStuck) {
        this.#close(session, step);
        continue;
      }
      const segment = stream.again(monotonicMs);
      if (segment !== undefined) step.tell(client, { kind: 'near/answer', connection, segment });
    }
  }

  /** Returns the count for the answer to a heartbeat. */
  heartbeat(id: number, pushes: number, isGranted: boolean, step: TrackingStep): number | undefined {
    this.#grant(id, pushes, isGranted ? READ_LEASE_MS : 0, step);
    return isGranted ? this.#byId.get(id)?.pushes : undefined;
  }

  /** Answers a request for a read lease on demand. */
  request(
    id: number,
    { number, sentMs, pushes, wantedMs }: Extract<NearQuestion, { kind: 'request' }>,
    mayGrant: boolean,
    step: TrackingStep,
  ): NearAnswer | undefined {
    const session = this.#byId.get(id);
    if (session === undefined) return undefined;
    session.confirmations ??= new Confirmations();
    const deservedMs = session.confirmations.request(pushes, wantedMs, this.now(step.clocks));
    if (deservedMs < wantedMs) step.mark('slow-reader');
    const leaseMs = mayGrant ? deservedMs : 0;
    this.#grant(id, pushes, leaseMs, step);
    return { kind: 'grant', number, sentMs, count: mayGrant ? session.pushes : undefined, leaseMs };
  }

  #grant(session: number, read: number, leaseMs: number, { clocks, report }: TrackingStep): void {
    this.#leases.heartbeat(session, read, leaseMs, this.now(clocks));
    report({ kind: 'read-lease', session, read, leaseMs, monotonicMs: clocks.monotonicMs });
  }

  /** The client serves nothing more that came over this connection. */
  end(id: number): void {
    this.#leases.released(id);
  }

  /** Tells each client that does not know them. */
  tellHotKeys(keys: readonly string[], replicas: readonly NodeId[], step: TrackingStep): void {
    const joined = keys.length === 0 ? '' : [...keys, ...replicas].join();
    for (const session of this.#sessions.values()) {
      if (session.hotKeys !== joined) this.#send(session, { kind: 'copies', keys, replicas }, step);
      session.hotKeys = joined;
    }
  }

  /** For `isSettled`: what the reply to a change of the key waits for. See `ReadLeases.waitFor`. */
  waitFor(key: string, isBrief: boolean, { clocks }: TrackingStep): NearWait | undefined {
    const keys = hasSlot(key) ? [key] : undefined;
    const number = this.#leases.waitFor(keys, this.now(clocks), isBrief);
    return number === 0 ? undefined : { number, key: keys?.[0], sinceMs: clocks.monotonicMs };
  }

  isSettled(wait: NearWait | undefined, { clocks, report }: TrackingStep): boolean {
    if (wait === undefined || this.#leases.isSettled(wait.number, this.now(clocks))) return true;
    report({ kind: 'reply-waits', key: wait.key, sinceMs: wait.sinceMs, monotonicMs: clocks.monotonicMs });
    return false;
  }

  /** The clock for leases. */
  protected now({ monotonicMs }: HostClocks): number {
    return monotonicMs;
  }

  /** This connection has read the key. */
  remember(id: number, key: string, step: TrackingStep): void {
    const readers = this.#readers.get(key) ?? new Set();
    readers.add(id);
    this.#readers.delete(key);
    this.#readers.set(key, readers);
    const [oldest] = this.#readers;
    if (this.#readers.size <= MAX_KEYS || oldest === undefined) return;
    this.#readers.delete(oldest[0]);
    this.tellEvicted(...oldest, step);
  }

  awaitNext(id: number, key: string): void {
    this.#waiting.set(key, (this.#waiting.get(key) ?? new Set<number>()).add(id));
  }

  /** Sends a value to the connections that have asked for it. */
  pushValue(answer: Extract<NearAnswer, { kind: 'value' }>, step: TrackingStep): void {
    const ids = this.#waiting.get(answer.key) ?? [];
    this.#waiting.delete(answer.key);
    for (const id of ids) {
      const session = this.#byId.get(id);
      if (session === undefined) continue;
      this.#send(session, answer, step);
      this.keepPushed(id, answer.key, step);
    }
  }

  protected keepPushed(id: number, key: string, step: TrackingStep): void {
    this.remember(id, key, step);
  }

  /** Without room for the key they would not hear of later changes. */
  protected tellEvicted(key: string, readers: ReadonlySet<number>, step: TrackingStep): void {
    for (const id of readers) this.#push(id, key, step);
  }

  changed(key: string, step: TrackingStep): void {
    const readers = this.#readers.get(key);
    this.#readers.delete(key);
    for (const id of readers ?? []) this.#push(id, key, step);
  }

  /** This node is primary at a new epoch. */
  begin(step: TrackingStep): void {
    this.awaitFormerLeases(step);
    this.flush(step);
  }

  /** Clients and replicas may still hold read leases from another primary. */
  awaitFormerLeases({ clocks, report }: TrackingStep): void {
    report({ kind: 'unknown-readers', monotonicMs: clocks.monotonicMs });
    this.#leases.begin(this.now(clocks));
  }

  protected flush(step: TrackingStep): void {
    this.#readers.clear();
    for (const id of this.#byId.keys()) this.#push(id, undefined, step);
    this.#leases.flushed();
  }

  #push(id: number, key: string | undefined, step: TrackingStep): void {
    const session = this.#byId.get(id);
    if (session !== undefined) session.pushes++;
    const nowMs = this.now(step.clocks);
    const isAwaited = this.#leases.pushed(id, key, session?.pushes ?? 0, nowMs);
    if (isAwaited) {
      const number = session?.pushes ?? Number.POSITIVE_INFINITY;
      step.report({ kind: 'push-awaited', session: id, number, key, monotonicMs: step.clocks.monotonicMs });
    }
    if (session === undefined) return;
    const isLeased = session.confirmations?.pushed(session.pushes, isAwaited, nowMs) ?? true;
    if (!isLeased && this.#random.below(100) < LOSS_PERCENT) step.mark('push-lost');
    else if (this.#random.below(100) < BREAK_PERCENT) this.#close(session, step);
    else this.#send(session, { kind: 'push', key, isLeased }, step);
  }

  #close(session: Session, step: TrackingStep): void {
    const { id, client, connection } = session;
    this.#leases.closed(id);
    const isHalfOpen = this.#random.below(2) === 0;
    this.#forget(session, isHalfOpen ? step.clocks.monotonicMs + HALF_OPEN_MS : 0);
    if (isHalfOpen) step.mark('half-open');
    else step.tell(client, { kind: 'near/closed', connection });
  }

  #send({ client, connection, stream }: Session, answer: NearAnswer, { clocks, tell }: TrackingStep): void {
    tell(client, { kind: 'near/answer', connection, segment: stream.next(answer, clocks.monotonicMs) });
  }

  #forget({ id, client, connection }: Session, tellsFromMs: number): void {
    const name = `${client} ${connection}`;
    this.#former.set(name, tellsFromMs);
    this.#sessions.delete(name);
    this.#byId.delete(id);
  }
}
