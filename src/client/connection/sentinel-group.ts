/**
 * Asks Sentinels for the primary of a group, for all connections to it.
 *
 *   attempt to connect ──> ask a Sentinel ──> connect ──> a replica answers: the attempt has failed
 *                             │
 *                             └─ stays connected ── names another primary ──> all connections are made again
 *
 * - Sentinels are asked one after another: the next one when the last one has failed, or has not answered for
 *   HEAD_START_MS. The first that answers stays connected, and is the first from then on.
 * - If no connection could be made for DOUBT_MS, the next one is asked: the first may be cut off from the others.
 * - The other Sentinels that it knows are added, up to MAX_SENTINELS.
 */
import { ClientError } from '../errors.js';
import { hostTime, pause, type Timer, type TimeSource } from '../time.js';
import type { ServerGreeting } from './connection-event.js';
import { type ConnectionOptions, connectionDefaults, serverText } from './connection-options.js';
import type { Endpoint, ServerPlace } from './endpoint.js';
import { retryRoundsOf } from './retry-rounds.js';
import { Sentinel, type SentinelServer } from './sentinel-connection.js';

const PORT = 26_379;
const HEAD_START_MS = 250;
const DOUBT_MS = 3_000;
/** How often the connected Sentinel is asked, in case its message was lost. */
const CHECK_MS = 5_000;
const MAX_SENTINELS = 32;

const ignore = (): undefined => undefined;

/** Returns the addresses of a group's Sentinels. It is not a method, because `SentinelGroup` is public. */
export let sentinelAddresses: (group: SentinelGroup) => string[];

export class SentinelGroup implements Endpoint {
  static {
    sentinelAddresses = (group) => group.#servers.map(({ host, port }) => serverText(host, port));
  }

  readonly name: string;
  readonly #time: TimeSource;
  #servers: readonly SentinelServer[];
  /** The Sentinel that has answered, and stays connected. */
  #sentinel: Sentinel | undefined;
  /** The Sentinels that have been asked and have not answered yet. */
  readonly #awaited = new Set<Sentinel>();
  #answer: Promise<void> | undefined;
  #primary: ServerPlace | undefined;
  #moves = 0;
  /** Start of the attempts to connect that have all failed so far. */
  #soughtSinceMs: number | undefined;
  readonly #connections = new Set<() => void>();
  #check: Timer | undefined;

  /** `servers`: how to connect to each Sentinel. Their default port is 26379. */
  constructor(name: string, servers: readonly ConnectionOptions[]) {
    this.name = name;
    this.#servers = servers.map((server) => ({ host: connectionDefaults.host, port: PORT, ...server }));
    this.#time = servers[0]?.time ?? hostTime;
  }

  get moves(): number {
    return this.#moves;
  }

  async locate(): Promise<ServerPlace> {
    const nowMs = this.#time.now();
    this.#soughtSinceMs ??= nowMs;
    if (nowMs - this.#soughtSinceMs >= DOUBT_MS) {
      this.#soughtSinceMs = nowMs;
      this.#servers = [...this.#servers.slice(1), ...this.#servers.slice(0, 1)];
      this.#leaveSentinel();
    }
    await this.#ask();
    return this.#primary as ServerPlace;
  }

  add(renew: () => void): void {
    this.#connections.add(renew);
    this.#check ??= this.#time.later(this.#checkAgain, CHECK_MS, false);
  }

  remove(renew: () => void): void {
    this.#connections.delete(renew);
    if (this.#connections.size > 0) return;
    this.#check?.cancel();
    this.#check = undefined;
    this.#leaveSentinel();
    // Their attempts to connect would keep the process alive.
    for (const sentinel of this.#awaited) sentinel.close();
  }

  accepts({ role }: ServerGreeting, moves: number): boolean {
    if (role === 'replica' || moves !== this.#moves) return false;
    this.#soughtSinceMs = undefined;
    return true;
  }

  isMoved(replyCode: string): boolean {
    return replyCode === 'READONLY' || replyCode === 'MASTERDOWN';
  }

  readonly #checkAgain = (): void => {
    if (this.#sentinel?.isConnected === true) {
      this.#checkNow(ignore);
      return;
    }
    // Attempts to reach a Sentinel may hang, like those to reach a server.
    const { connectDeadlineMs = connectionDefaults.connectDeadlineMs } = this.#servers[0] ?? {};
    this.#check = retryRoundsOf(this.#time).schedule((end) => this.#checkNow(end), 0, connectDeadlineMs);
  };

  #checkNow(end: () => void): void {
    this.#check = this.#time.later(this.#checkAgain, CHECK_MS, false);
    this.#ask().then(end, end);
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

  async #firstToAnswer(): Promise<Sentinel> {
    const asked: Promise<Sentinel>[] = [];
    let first: Sentinel | undefined;
    for (const server of this.#servers) {
      asked.push(this.#asked(server));
      const headStart = pause(this.#time, HEAD_START_MS, false).then(ignore);
      first = await Promise.race([Promise.any(asked).catch(ignore), headStart]);
      if (first !== undefined || this.#connections.size === 0) break;
    }
    try {
      first ??= await Promise.any(asked);
    } catch (error) {
      throw this.#unnamed((error as AggregateError).errors);
    }
    const closeOther = (sentinel: Sentinel): void => {
      if (sentinel !== first) sentinel.close();
    };
    for (const each of asked) each.then(closeOther, ignore);
    return first;
  }

  async #asked(server: SentinelServer): Promise<Sentinel> {
    const sentinel: Sentinel = new Sentinel(server, this.name, () => {
      if (sentinel === this.#sentinel) this.#follow(sentinel);
    });
    this.#awaited.add(sentinel);
    await sentinel.ask().finally(() => this.#awaited.delete(sentinel));
    return sentinel;
  }

  #follow({ primary }: Sentinel): void {
    const before = this.#primary;
    this.#primary = primary;
    if (before === undefined || (before.host === primary?.host && before.port === primary.port)) return;
    this.#moves++;
    for (const renew of [...this.#connections]) renew();
  }

  #add(others: readonly ServerPlace[]): void {
    const known = new Set(this.#servers.map(({ host, port }) => serverText(host, port)));
    const added = others.filter(({ host, port }) => !known.has(serverText(host, port)));
    const [first] = this.#servers;
    this.#servers = [...this.#servers, ...added.map((place) => ({ ...first, ...place }))].slice(
      0,
      MAX_SENTINELS,
    );
  }

  #unnamed(errors: readonly ClientError[]): ClientError {
    const message = `No Sentinel reported the primary of '${this.name}'. ${errors.map((error) => error.message).join(' ')}`;
    const isFinal = errors.every(({ retryable }) => !retryable);
    return new ClientError(isFinal ? errors[0].code : 'CONNECT_FAILED', message, { cause: errors[0] });
  }
}
