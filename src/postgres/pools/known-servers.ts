/**
 * Decides whether a connection leads to the followed database, or to one of its `replicas`. Another database can have tables
 * of the same names, and the reader does not wait for a standby that it does not know. Addresses cannot tell, because of proxies.
 */
import type { FollowerServices } from '../coordination/follower-services.js';
import { OTHER_SERVER } from './reasons.pure.js';
import type { QuerySource, SpareConnection } from './sent-query.js';

const RETRY_MS = 5_000;
/** A server has a new identity after each restart. */
const MAX_SERVERS = 256;

export class KnownServers {
  readonly #services: () => FollowerServices;
  readonly #checks = new Map<string, { readonly result: Promise<boolean>; readonly untilMs: number }>();
  readonly #followed = new Map<string, 'primary' | 'replica'>();
  /** It runs while connections keep leading to a server that is not followed. */
  #refusal: { readonly sinceMs: number; readonly timer: { cancel(): void } } | undefined;

  constructor(services: () => FollowerServices) {
    this.#services = services;
  }

  /** Returns a promise unless the server is already known to be followed. It rejects if a server cannot be asked. */
  isFollowed(server: string): true | Promise<boolean> {
    if (this.#followed.has(server)) return true;
    const nowMs = this.#services().now();
    let check = this.#checks.get(server);
    if (check === undefined || nowMs >= check.untilMs) {
      if (this.#checks.size >= MAX_SERVERS) this.#forget();
      check = { result: this.#compare(server), untilMs: nowMs + RETRY_MS };
      this.#checks.set(server, check);
      check.result.catch(() => this.#checks.delete(server));
    }
    return check.result;
  }

  /**
   * Borrows a connection for `work`, and resolves to undefined if its server is not followed. A new server is checked between two loans,
   * because the application would otherwise wait for the follower's connections. This is public so that a mutant can override it.
   */
  async borrow<T>(
    source: QuerySource,
    work: (connection: SpareConnection) => Promise<T>,
  ): Promise<T | undefined> {
    const { result, check } = await source.use(async (connection) => {
      const check = this.isFollowed(connection.server);
      return check === true ? { result: await work(connection) } : { check };
    });
    return (await check) ? this.borrow(source, work) : result;
  }

  /** Returns the identity of the primary whose rows a followed server has, so that its standbys share results with it. */
  primaryOf(server: string): string {
    return this.#followed.get(server) === 'replica' ? this.#services().primary : server;
  }

  async #compare(server: string): Promise<boolean> {
    const { database } = this.#services();
    for (const replica of [undefined, ...database.replicas]) {
      if ((await database.identity(replica)) !== server) continue;
      this.#followed.set(server, replica === undefined ? 'primary' : 'replica');
      return true;
    }
    this.#reportRefusal();
    return false;
  }

  /** A single refusal is normal during a switch of the primary. */
  #reportRefusal(): void {
    const { problems, time, now } = this.#services();
    const onEnd = (): void => {
      this.#refusal = undefined;
      problems.setBrokenPromise(OTHER_SERVER, false);
    };
    this.#refusal?.timer.cancel();
    this.#refusal = {
      sinceMs: this.#refusal?.sinceMs ?? now(),
      timer: time.later(onEnd, 2 * RETRY_MS, false),
    };
    if (now() - this.#refusal.sinceMs >= RETRY_MS) problems.setBrokenPromise(OTHER_SERVER, true);
  }

  #forget(): void {
    this.#checks.clear();
    this.#followed.clear();
  }
}
