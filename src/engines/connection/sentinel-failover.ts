/**
 * Finds the primary of a group through Redis Sentinel, on behalf of all connections to that primary.
 *
 *   attempt to connect ──> ask a Sentinel ──> connect to the server ──> if it is a replica, the attempt fails
 *                             │
 *                             └─ stay subscribed ──> it reports a new primary ──> all connections reconnect
 *
 * - The Sentinels are asked in order. The client asks the next Sentinel when all previous ones have failed, or after
 *   HEAD_START_MS without a reply. The client stays connected to the first Sentinel that replies, and moves it to the
 *   front of the list.
 * - If the client cannot connect to the primary for SWITCH_SENTINEL_MS, or if its Sentinel has no quorum, it asks the next
 *   one. The current Sentinel may be partitioned from the others, and may still report the former primary.
 * - The connected Sentinel is asked for the addresses of the other Sentinels. They are added to the list, up to
 *   MAX_SENTINELS.
 */
import { ClientError } from '../errors/errors.js';
import { hostTime, pause, type Timer, type TimeSource } from '../time/time-source.js';
import type { ServerGreeting } from './connection-event.js';
import { type ConnectionOptions, connectionDefaults, formatAddress } from './connection-options.js';
import type { Endpoint, ServerPlace } from './endpoint.js';
import { retryRoundsOf } from './retry-rounds.js';
import { SentinelConnection, type SentinelServer } from './sentinel-connection.js';

const PORT = 26_379;
const HEAD_START_MS = 250;
const SWITCH_SENTINEL_MS = 3_000;
/** The interval at which the connected Sentinel is polled, in case a failover message was lost or the Sentinel is cut off. */
const CHECK_MS = 1_000;
/** A Sentinel that has regained its quorum may still name the former primary, because the others announce theirs only every 2 s. */
const CATCH_UP_MS = 2_500;
const MAX_SENTINELS = 32;

const ignore = (): undefined => undefined;

/**
 * Returns the addresses of a group's Sentinels. This is a function rather than a method, so that it stays out of the
 * public API of `SentinelGroup`.
 */
export let sentinelAddresses: (group: SentinelGroup) => string[];

/**
 * An endpoint that finds the primary of a group through Redis Sentinel. After a failover, it makes its connections
 * reconnect to the new primary. A cache creates this endpoint automatically when you pass a Sentinel URL or the
 * `sentinel` option.
 *
 * @example
 * const endpoint = new SentinelGroup('mymaster', [{ host: '10.0.0.1' }, { host: '10.0.0.2' }]);
 * const connection = new Connection({ endpoint });
 */
export class SentinelGroup implements Endpoint {
  static {
    sentinelAddresses = (group) => group.#servers.map(({ host, port }) => formatAddress(host, port));
  }

  /** The name of the group, such as `'mymaster'`. */
  readonly name: string;
  readonly #time: TimeSource;
  readonly #announcement: Pick<ConnectionOptions, 'announcement'>;
  #servers: readonly SentinelServer[];
  /** The Sentinel that replied first. The group stays connected to it. */
  #sentinel: SentinelConnection | undefined;
  /** The Sentinels that have been asked and have not replied yet. */
  readonly #awaited = new Set<SentinelConnection>();
  #answer: Promise<void> | undefined;
  #primary: ServerPlace | undefined;
  #moves = 0;
  /** The time of the first attempt to connect since the last successful one. */
  #failingSinceMs: number | undefined;
  /** Since when the client has reached a Sentinel with a quorum. It is Infinity while it reaches none. */
  #quorumSinceMs = Number.NEGATIVE_INFINITY;
  readonly #connections = new Set<() => void>();
  #check: Timer | undefined;

  /**
   * @param name The name under which the Sentinels monitor the primary.
   * @param servers The connection options for each Sentinel. The default port is 26379.
   * @param announcement The connection option of that name for the Sentinels that other Sentinels report.
   */
  constructor(
    name: string,
    servers: readonly ConnectionOptions[],
    announcement?: ConnectionOptions['announcement'],
  ) {
    this.name = name;
    this.#announcement = announcement === undefined ? {} : { announcement };
    this.#servers = servers.map((server) => ({ host: connectionDefaults.host, port: PORT, ...server }));
    this.#time = servers[0]?.time ?? hostTime;
  }

  /** The number of times that the primary has moved to another server. */
  get moves(): number {
    return this.#moves;
  }

  /** False while the client might not hear of a failover. */
  get hasQuorum(): boolean {
    return (
      this.#quorumSinceMs === Number.NEGATIVE_INFINITY ||
      this.#time.now() - this.#quorumSinceMs >= CATCH_UP_MS
    );
  }

  /**
   * Asks a Sentinel for the address of the primary.
   *
   * @throws {ClientError} Rejects if no Sentinel reports a primary.
   */
  async locate(): Promise<ServerPlace> {
    const nowMs = this.#time.now();
    this.#failingSinceMs ??= nowMs;
    if (nowMs - this.#failingSinceMs >= SWITCH_SENTINEL_MS) {
      this.#failingSinceMs = nowMs;
      this.#skipSentinel();
    }
    await this.#ask();
    return this.#primary as ServerPlace;
  }

  /** Registers a connection. `renew` is called to make it reconnect when the primary moves. */
  add(renew: () => void): void {
    this.#connections.add(renew);
    this.#check ??= this.#time.later(this.#checkAgain, CHECK_MS, false);
  }

  /** Unregisters a connection. When no registered connection is left, the group disconnects from the Sentinels. */
  remove(renew: () => void): void {
    this.#connections.delete(renew);
    if (this.#connections.size > 0) return;
    this.#check?.cancel();
    this.#check = undefined;
    this.#leaveSentinel();
    // Close the connections to Sentinels that have not replied yet, because a pending attempt to connect would keep the
    // process alive.
    for (const sentinel of this.#awaited) sentinel.close();
  }

  /** Returns false if the server is a replica, or if a failover has happened since the connection opened its socket. */
  accepts({ role }: ServerGreeting, moves: number): boolean {
    if (role === 'replica' || moves !== this.#moves) return false;
    this.#failingSinceMs = undefined;
    return true;
  }

  /** Returns true if an error reply with this code shows that the server is no longer the primary. */
  isMoved(replyCode: string): boolean {
    return replyCode === 'READONLY' || replyCode === 'MASTERDOWN';
  }

  readonly #checkAgain = (): void => {
    if (this.#sentinel?.isConnected === true) {
      this.#checkNow(ignore);
      // A new Sentinel is not checked at once, or the client would go round in a busy loop if none had a quorum.
      void this.#checkQuorum(this.#sentinel);
      return;
    }
    this.#quorumSinceMs = Number.POSITIVE_INFINITY;
    // Connecting to a Sentinel can hang and keep the process alive, so the attempt must run in a retry round (see
    // retry-rounds.ts).
    const { connectDeadlineMs = connectionDefaults.connectDeadlineMs } = this.#servers[0] ?? {};
    this.#check = retryRoundsOf(this.#time).schedule((end) => this.#checkNow(end), 0, connectDeadlineMs);
  };

  async #checkQuorum(sentinel: SentinelConnection): Promise<void> {
    const hasQuorum = await sentinel.hasQuorum();
    if (sentinel !== this.#sentinel) return;
    this.#quorumSinceMs = hasQuorum
      ? Math.min(this.#quorumSinceMs, this.#time.now())
      : Number.POSITIVE_INFINITY;
    if (hasQuorum) return;
    this.#skipSentinel();
    this.#check?.cancel();
    this.#checkAgain();
  }

  #checkNow(end: () => void): void {
    this.#check = this.#time.later(this.#checkAgain, CHECK_MS, false);
    this.#ask().then(end, end);
  }

  #skipSentinel(): void {
    this.#servers = [...this.#servers.slice(1), ...this.#servers.slice(0, 1)];
    this.#leaveSentinel();
  }

  #leaveSentinel(): void {
    this.#sentinel?.close();
    this.#sentinel = undefined;
  }

  #ask(): Promise<void> {
    this.#answer ??= this.#askConnectedOrAll().finally(() => {
      this.#answer = undefined;
    });
    return this.#answer;
  }

  async #askConnectedOrAll(): Promise<void> {
    const isAnswered = this.#sentinel?.ask().then(() => true, ignore);
    if ((await isAnswered) || this.#connections.size === 0) return;
    const sentinel = await this.#firstToAnswer();
    if (this.#connections.size === 0) {
      sentinel.close();
      return;
    }
    this.#sentinel = sentinel;
    this.#servers = [sentinel.server, ...this.#servers.filter((server) => server !== sentinel.server)];
    this.#follow(sentinel);
    sentinel.others().then((others) => this.#add(others), ignore);
  }

  async #firstToAnswer(): Promise<SentinelConnection> {
    const asked: Promise<SentinelConnection>[] = [];
    let first: SentinelConnection | undefined;
    for (const server of this.#servers) {
      asked.push(this.#connectAndAsk(server));
      const headStart = pause(this.#time, HEAD_START_MS, false).then(ignore);
      first = await Promise.race([Promise.any(asked).catch(ignore), headStart]);
      if (first !== undefined || this.#connections.size === 0) break;
    }
    try {
      first ??= await Promise.any(asked);
    } catch (error) {
      throw this.#noPrimaryError((error as AggregateError).errors);
    }
    const closeOther = (sentinel: SentinelConnection): void => {
      if (sentinel !== first) sentinel.close();
    };
    for (const each of asked) each.then(closeOther, ignore);
    return first;
  }

  async #connectAndAsk(server: SentinelServer): Promise<SentinelConnection> {
    const onPrimary = (): void => {
      if (sentinel === this.#sentinel) this.#follow(sentinel);
    };
    const onDown = (): void => void this.#checkQuorum(sentinel);
    const sentinel: SentinelConnection = new SentinelConnection(server, this.name, onPrimary, onDown);
    this.#awaited.add(sentinel);
    await sentinel.ask().finally(() => this.#awaited.delete(sentinel));
    return sentinel;
  }

  #follow({ primary }: SentinelConnection): void {
    const before = this.#primary;
    this.#primary = primary;
    if (before === undefined || (before.host === primary?.host && before.port === primary.port)) return;
    this.#moves++;
    this.#quorumSinceMs = Number.NEGATIVE_INFINITY;
    for (const renew of [...this.#connections]) renew();
  }

  #add(others: readonly ServerPlace[]): void {
    const known = new Set(this.#servers.map(({ host, port }) => formatAddress(host, port)));
    const added = others.filter(({ host, port }) => !known.has(formatAddress(host, port)));
    const [first] = this.#servers;
    const servers = added.map((place) => ({ ...first, ...place, ...this.#announcement }));
    this.#servers = [...this.#servers, ...servers].slice(0, MAX_SENTINELS);
  }

  #noPrimaryError(errors: readonly ClientError[]): ClientError {
    const message = `No Sentinel reported the primary of '${this.name}'. ${errors.map((error) => error.message).join(' ')}`;
    const isFinal = errors.every(({ retryable }) => !retryable);
    return new ClientError(isFinal ? errors[0].code : 'CONNECT_FAILED', message, { cause: errors[0] });
  }
}
