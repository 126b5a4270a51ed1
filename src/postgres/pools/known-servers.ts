/**
 * Decides whether a connection leads to the followed database, or to one of its `replicas`. Another database can have tables
 * of the same names, and the reader does not wait for a standby that it does not know. Addresses cannot tell, because of proxies.
 */
import type { FollowerServices } from '../coordination/follower-services.js';

const RETRY_MS = 5_000;
/** A server has a new identity after each restart. */
const MAX_SERVERS = 256;

export class KnownServers {
  readonly #services: () => FollowerServices;
  readonly #checks = new Map<string, { readonly result: Promise<boolean>; readonly untilMs: number }>();
  readonly #followed = new Map<string, 'primary' | 'replica'>();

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
    return false;
  }

  #forget(): void {
    this.#checks.clear();
    this.#followed.clear();
  }
}
