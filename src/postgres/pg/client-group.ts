/** The single tracked clients that log in alike, such as those in the pool of Sequelize or Knex. That pool is out of reach. */
import type { Client } from 'pg';
import { hostTime } from '../../engines/index.js';
import { addSingleClient } from '../pools/query-contexts.js';
import { STALL_MS } from './pool-stalls.js';
import { TrackedClient } from './tracked-client.js';
import { TrackedSource } from './tracked-source.js';

export class ClientGroup extends TrackedSource {
  readonly isPooled = false;
  /** It is equal for clients that log in alike. */
  readonly key: string;
  readonly login: string | undefined;
  /** When a client has last finished its queries. */
  #drainedMs = hostTime.now();
  /** When `isStalled` has last returned true. */
  #stalledMs = Number.NEGATIVE_INFINITY;

  /** Returns the group of a client, and changes the client in place. `groups` has those that still have members. */
  static join(client: Client, isCached: boolean, groups: Map<string, ClientGroup>): ClientGroup {
    const { host, port, database, user } = client;
    const key = JSON.stringify([host, port, database, user, isCached]);
    const group = groups.get(key) ?? new ClientGroup(key, user);
    group.add(new TrackedClient(client, group));
    addSingleClient(client);
    groups.set(key, group);
    client.on('drain', () => {
      group.#drainedMs = hostTime.now();
    });
    client.once('end', () => {
      if (group.members.size === 0 && groups.get(key) === group) groups.delete(key);
    });
    return group;
  }

  private constructor(key: string, login: string | undefined) {
    super();
    this.key = key;
    this.login = login;
  }

  /**
   * The queue of the ORM's pool is not visible. It counts as stalled if no client is free or used by a loader, and no query finishes.
   * One idle transaction is enough, because the others may be waiting for its locks. The stall lasts while the pool serves the
   * transactions that are ahead of the loader. See pool-stalls.ts.
   */
  isStalled(): boolean {
    const members = [...this.members];
    const nowMs = hostTime.now();
    const isStalled =
      (nowMs - this.#drainedMs >= STALL_MS || nowMs - this.#stalledMs < STALL_MS) &&
      !this.hasFreeConnection &&
      !members.some((tracked) => tracked.isUsedByLoader) &&
      members.some((tracked) => tracked.isInTransaction && tracked.isReady);
    if (isStalled) this.#stalledMs = nowMs;
    return isStalled;
  }
}
