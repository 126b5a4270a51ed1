/**
 * Finds the clients that delay the deletes of others, for the log, INFO and the metrics. A client with a read lease
 * does so if it is slow to confirm invalidations, because its process is blocked, paused or gone. Other writes to the
 * keys in its near cache wait too, and count the same.
 *
 * Commands pay nothing for this. While replies are held, a timer calls `look`, which adds the time since the previous
 * look to each client that a reply is still waiting for. A *delay* lasts until the client has confirmed the pushes that
 * it had been sent at the first of those looks, so one delay may concern many deletes.
 *
 * Time for which the node itself is responsible is not held against a client. A disconnected client is not reported if
 * it delays only FLUSHALL, FLUSHDB or SWAPDB, because those wait for the end of its read lease, and not for a push.
 */
import { DEFAULT_READ_LEASE_MS } from '../../base/index.js';
import type { ReadLeases } from '../../cluster/index.js';
import type { Clock, Log } from '../config/options.js';
import { Hold, type Session } from '../connection/session.js';
import { LogLimit } from '../log-limit.js';
import type { Stats } from '../observe/stats.js';
import { quotedKey } from '../quoting.js';

export const DELETE_DELAY_REMEDY =
  'In that process, do not block the event loop, call `close()` before exiting, or set `near: false`';
export const CLIENT_NAME_ADVICE = 'To name a client, set its option `connection.clientName`';

/** A busy client confirms within a few milliseconds. A read lease is renewed halfway through, so a client that freezes has about this much left. */
const MIN_DELAY_MS = DEFAULT_READ_LEASE_MS / 2;
/** A longer time between two looks means that the node was paused, and could not have read a confirmation. */
const MAX_STEP_MS = 25;
/** A client is listed for this long after its last delay. */
const LISTED_MS = 300_000;
const MAX_LISTED = 10;
const MAX_NAME_LENGTH = 100;
/**
 * A client is logged at most once in this period, and keeps its place in the list for at least as long. That limits
 * both the lines of the log and the new series of metrics to MAX_LISTED per period.
 */
const PERIOD_MS = 60_000;

export interface DeleteDelaysNode {
  readonly clock: Clock;
  readonly log: Log;
  readonly stats: Pick<Stats, 'deleteDelays'>;
  readonly sessions: { find(id: number): Session | undefined };
  readonly readLeases: Pick<ReadLeases, 'isHolder' | 'visitAwaited'>;
}

type Identity = Pick<Session, 'name' | 'address'>;

export interface DelayingClient {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  delays: number;
  totalMs: number;
  /** This is a monotonic time. */
  lastDelayMs: number;
}

interface Wait {
  /** The wait ends when the client has confirmed this push. */
  readonly lastPush: number;
  ms: number;
  /** The part of `ms` that has been recorded as a delay. */
  recordedMs: number;
}

export class DeleteDelays {
  readonly #node: DeleteDelaysNode;
  /** The keys of these three maps are the ids of connections. */
  readonly #listed = new Map<number, DelayingClient>();
  /** The clients that are disconnected, but may still hold a read lease. */
  readonly #closed = new Map<number, Identity>();
  #waits = new Map<number, Wait>();
  #lookedMs = 0;
  readonly #logLimit = new LogLimit({ periodMs: PERIOD_MS });

  constructor(node: DeleteDelaysNode) {
    this.#node = node;
  }

  /** The clients that have recently delayed deletes, with the longest total first. */
  get clients(): readonly Readonly<DelayingClient>[] {
    return [...this.#listed.values()].sort((a, b) => b.totalMs - a.totalMs);
  }

  /** Call this every few milliseconds while replies are held, after the output has been flushed. */
  look(): void {
    const { clock, readLeases, sessions } = this.#node;
    const nowMs = clock.monotonicMs();
    const stepMs = Math.min(nowMs - this.#lookedMs, MAX_STEP_MS);
    const before = this.#waits;
    this.#lookedMs = nowMs;
    this.#waits = new Map();
    readLeases.visitAwaited(nowMs, (id, firstPush, lastPush) => {
      const session = sessions.find(id);
      if (session !== undefined && isHeldByNode(session)) return;
      const wait = before.get(id);
      if (wait === undefined || firstPush > wait.lastPush) {
        this.#waits.set(id, { lastPush, ms: 0, recordedMs: 0 });
        return;
      }
      this.#waits.set(id, wait);
      wait.ms += stepMs;
      const identity = session ?? this.#closed.get(id);
      if (wait.ms >= MIN_DELAY_MS && identity !== undefined) this.#record(id, identity, wait, nowMs);
    });
  }

  /** Call this when a session is closed. */
  forget({ id, name, address }: Session): void {
    if (this.#node.readLeases.isHolder(id)) this.#closed.set(id, { name, address });
  }

  tick(nowMs: number): void {
    for (const id of this.#closed.keys()) if (!this.#node.readLeases.isHolder(id)) this.#closed.delete(id);
    for (const { id, lastDelayMs } of this.#listed.values())
      if (nowMs - lastDelayMs >= LISTED_MS) this.#listed.delete(id);
  }

  reset(): void {
    this.#listed.clear();
    this.#logLimit.clear();
  }

  #record(id: number, identity: Identity, wait: Wait, nowMs: number): void {
    const isNewDelay = wait.recordedMs === 0;
    const addedMs = wait.ms - wait.recordedMs;
    wait.recordedMs = wait.ms;
    if (isNewDelay) this.#node.stats.deleteDelays++;
    const client = this.#listed.get(id) ?? this.#list(id, identity, nowMs);
    if (client === undefined) return;
    if (isNewDelay || client.delays === 0) client.delays++;
    client.totalMs += addedMs;
    client.lastDelayMs = nowMs;
    if (this.#logLimit.passes(`${id}`, nowMs)) this.#warn(client);
  }

  /** Returns undefined if the list has no room. */
  #list(id: number, { name, address }: Identity, nowMs: number): DelayingClient | undefined {
    if (this.#listed.size >= MAX_LISTED) {
      const quiet = this.clients.findLast(({ lastDelayMs }) => nowMs - lastDelayMs >= PERIOD_MS);
      if (quiet === undefined) return undefined;
      this.#listed.delete(quiet.id);
    }
    const client: DelayingClient = {
      id,
      name: name.length > MAX_NAME_LENGTH ? `${name.slice(0, MAX_NAME_LENGTH)}...` : name,
      address,
      delays: 0,
      totalMs: 0,
      lastDelayMs: nowMs,
    };
    this.#listed.set(id, client);
    return client;
  }

  #warn({ id, name, address, delays }: DelayingClient): void {
    const { log, sessions } = this.#node;
    const who = name === '' ? 'an unnamed client' : `the client ${quotedKey(name)}`;
    const why =
      sessions.find(id) === undefined
        ? 'has disconnected without giving up its read lease'
        : `has taken more than ${MIN_DELAY_MS} ms to drop a key from its near cache`;
    const advice = name === '' ? ` ${CLIENT_NAME_ADVICE}.` : '';
    log.warn(`Deletes are delayed by ${who} at ${address}, which ${why}. ${DELETE_DELAY_REMEDY}.${advice}`, {
      clientName: name,
      address,
      delays,
    });
  }
}

/**
 * Returns true if the node postpones the client's requests, or holds back its pushes behind a reply that waits for
 * somebody else. After a flush, only held output is neither sent nor in flight.
 */
function isHeldByNode({ holds, out, inFlightBytes }: Session): boolean {
  return (holds & (Hold.PAUSED | Hold.TURN)) !== 0 || (out.length > 0 && inFlightBytes === 0);
}
