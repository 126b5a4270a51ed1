/**
 * Decides whether a connection leads to the followed database, or to one of its `replicas`. Another database can have tables
 * of the same names, and the reader does not wait for a standby that it does not know. Addresses cannot tell, because of proxies.
 */
import { pause } from '../../engines/index.js';
import { ALL } from '../catalog/tags.pure.js';
import type { FollowerServices } from '../coordination/follower-services.js';
import { invalidate } from '../coordination/resets.js';
import { OTHER_SERVER } from './reasons.pure.js';
import type { QuerySource, SpareConnection } from './sent-query.js';

/** A pooler can move its connections to another server, so one of them must have reached theirs within this time. It is below the default of `maxLag`. */
export const MAX_UNREACHED_MS = 4_000;
/** By this time, all connections of a pool have noticed a move, and the calls that were admitted before that have begun to load. */
const AFTER_MOVE_MS = MAX_UNREACHED_MS + 1_000;
const RETRY_MS = 5_000;
/** A server has a new identity after each restart. */
const MAX_SERVERS = 256;

export class KnownServers {
  readonly #services: () => FollowerServices;
  readonly #checks = new Map<string, { readonly result: Promise<boolean>; readonly untilMs: number }>();
  readonly #followed = new Map<string, 'primary' | 'replica'>();
  /** It runs while connections keep leading to a server that is not followed. */
  #refusal: { readonly sinceMs: number; readonly timer: { cancel(): void } } | undefined;
  /** True between the two resets that follow a move. */
  #isMoving = false;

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

  /**
   * Invalidates all values if a pooler has moved a pool from a followed server to another one. Until the pool notices that, it stores
   * the other server's rows as if they were followed. They would outlast the move, and reach other pools too.
   *
   * @param reached The servers that the pool has reached, including `server`. They are forgotten once the move has been dealt with.
   */
  async checkMove(server: string, reached: Map<string, unknown>): Promise<void> {
    // If the followed server cannot be asked, the pool's next question tries again.
    if ((await Promise.resolve(this.isFollowed(server)).catch(() => true)) || this.#isMoving) return;
    if (![...reached.keys()].some((one) => this.#followed.has(one))) return;
    reached.clear();
    this.#isMoving = true;
    await this.#reset();
    await pause(this.#services().time, AFTER_MOVE_MS, false);
    this.#isMoving = false;
    await this.#reset();
  }

  async #reset(): Promise<void> {
    const services = this.#services();
    // Ignore a failure, because the cache retries the delete by itself.
    await invalidate(services, [{ scope: ALL, cause: 'pooler' }]).catch(() => {});
    // Drop the results in memory too. `invalidate` does that only if this process is the reader.
    void services.channel.dropEverywhere();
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
