/**
 * The single tracked clients that log in alike, such as those in the pool of Sequelize or Knex. That pool is out of reach, so an
 * analysis borrows a client that has nothing to do and is outside of a transaction. If the application uses that client in the
 * meantime, its call waits in the client's queue.
 */
import type { Client } from 'pg';
import { hostTime } from '../../engines/index.js';
import { addSingleClient, runOutside } from '../pools/query-contexts.js';
import type { SpareConnection } from '../pools/sent-query.js';
import { STALL_MS } from './pool-stalls.js';
import { TrackedClient } from './tracked-client.js';
import { lend, MAX_USE_MS, TrackedSource } from './tracked-source.js';

export class ClientGroup extends TrackedSource {
  readonly isPooled = false;
  readonly login: string | undefined;
  readonly #members = new Set<TrackedClient>();
  /** The oldest of these is called as soon as a client is free, because a busy client is free only for a moment. */
  readonly #borrowers = new Set<(client: TrackedClient) => void>();
  /** When a client has last finished its queries. */
  #drainedMs = hostTime.now();
  /** When `isStalled` has last returned true. */
  #stalledMs = Number.NEGATIVE_INFINITY;

  /** Returns the group of a client, and changes the client in place. `groups` has those that still have members. */
  static join(client: Client, isCached: boolean, groups: Map<string, ClientGroup>): ClientGroup {
    const { host, port, database, user } = client;
    const key = JSON.stringify([host, port, database, user, isCached]);
    const group = groups.get(key) ?? new ClientGroup(user);
    const tracked = new TrackedClient(client, group);
    addSingleClient(client);
    groups.set(key, group);
    group.#members.add(tracked);
    client.on('drain', () => group.#onIdle(tracked));
    client.once('end', () => {
      group.#members.delete(tracked);
      if (group.#members.size === 0 && groups.get(key) === group) groups.delete(key);
    });
    return group;
  }

  private constructor(login: string | undefined) {
    super();
    this.login = login;
  }

  get hasFreeConnection(): boolean {
    return [...this.#members].some(isFree);
  }

  get isExhausted(): boolean {
    return !this.hasFreeConnection;
  }

  /**
   * The queue of the ORM's pool is not visible. It counts as stalled if no client is free or used by a loader, and no query finishes.
   * One idle transaction is enough, because the others may be waiting for its locks. The stall lasts while the pool serves the
   * transactions that are ahead of the loader. See pool-stalls.ts.
   */
  isStalled(): boolean {
    const members = [...this.#members];
    const nowMs = hostTime.now();
    const isStalled =
      (nowMs - this.#drainedMs >= STALL_MS || nowMs - this.#stalledMs < STALL_MS) &&
      members.every((tracked) => !isFree(tracked) && !tracked.isUsedByLoader) &&
      members.some((tracked) => tracked.isInTransaction && tracked.isReady);
    if (isStalled) this.#stalledMs = nowMs;
    return isStalled;
  }

  use<T>(work: (connection: SpareConnection) => Promise<T>): Promise<T> {
    const borrow = (tracked: TrackedClient): Promise<T> =>
      lend(tracked, hostTime, work, (isBroken) => isBroken && tracked.client.connection.stream.destroy());
    const free = [...this.#members].find(isFree);
    if (free !== undefined) return borrow(free);
    return new Promise((resolve, reject) => {
      const onFree = (tracked: TrackedClient): void => {
        timer.cancel();
        resolve(borrow(tracked));
      };
      const onTimeout = (): void => {
        this.#borrowers.delete(onFree);
        reject(new Error(`No tracked client was idle within ${MAX_USE_MS} ms.`));
      };
      const timer = hostTime.later(onTimeout, MAX_USE_MS, false);
      this.#borrowers.add(onFree);
    });
  }

  #onIdle(tracked: TrackedClient): void {
    this.#drainedMs = hostTime.now();
    // The ORM's pool gives no notice of a release, so a probe cannot count on the connection of its loader.
    tracked.endCheckout();
    const [borrower] = this.#borrowers;
    if (borrower === undefined || !isFree(tracked)) return;
    this.#borrowers.delete(borrower);
    runOutside(() => borrower(tracked));
  }
}

function isFree(tracked: TrackedClient): boolean {
  return tracked.calls.isFree && tracked.isReady && !tracked.isInTransaction;
}
