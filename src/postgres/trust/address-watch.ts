/**
 * Notices when `url` or one of `replicas` leads to another server, as after a planned switch. The previous server can go on serving
 * its open connections and confirming marks, so only a new connection can tell.
 *
 *   a new connection finds another server ──> leave the previous one ──> invalidate all values ──> the election starts over
 *                                                                                 ▲
 *                           the application's pools still read the previous one ──┘
 *
 * New connections are costly, so only the reader checks often. That protects all processes, because it confirms their marks only
 * while `url` leads to its server. The others notice a switch when they open a session to replace it, or with a rare check of their own.
 */

import { ALL } from '../catalog/tags.pure.js';
import type { FollowerServices } from '../coordination/follower-services.js';
import { invalidate } from '../coordination/resets.js';
import type { FormerServer } from '../database/database-port.js';
import { TooManyConnections } from '../problems/failures.js';

/** The reader's interval leaves enough of `maxLag` to invalidate the values of the previous server. */
const SHARE_OF_MAX_LAG = 0.4;
const MAX_READER_INTERVAL_MS = 5_000;
/** Fifty processes open 2.5 connections a second. */
const OTHERS_INTERVAL_MS = 20_000;
/** When the reader's check is this late, marks wait for it. */
const MAX_DELAY_MS = 1_000;
/** A session that has not read a published table for this long is taken for that of another program. */
const MAX_QUIET_MS = 3_600_000;
/** The reads of a session can take 10 s to appear in the statistics, so the problem is kept for longer than that. */
const STILL_READ_MS = 15_000;

const STILL_READ =
  'Published tables are still being read on a server to which url or replicas no longer lead, so all values are invalidated again and again. Close the connections of your application to that server, or stop it. If only other programs read there, restart your application.';

/** The name of a replica, or undefined for `url`. */
type Address = string | undefined;

interface Former {
  readonly server: FormerServer;
  /** The values that were loaded by these reads have been invalidated. */
  reads?: number | undefined;
  readMs: number;
}

export class AddressWatch {
  /** Called when the connections to the previous primary have been left. */
  onLeft: () => void = () => {};
  readonly #services: FollowerServices;
  readonly #readerIntervalMs: number;
  /** The server to which each address has led last. */
  readonly #servers = new Map<Address, string>();
  readonly #formers = new Map<Address, Former>();
  #isReader = false;
  /** When the latest check began. A process that starts has only new connections. */
  #checkedMs: number;
  #hasFailed = false;
  #checking: Promise<void> | undefined;
  #isLooking = false;
  #stillReadUntilMs = Number.NEGATIVE_INFINITY;

  constructor(services: FollowerServices) {
    this.#services = services;
    this.#readerIntervalMs = Math.min(MAX_READER_INTERVAL_MS, services.maxLagMs * SHARE_OF_MAX_LAG);
    this.#checkedMs = services.now();
  }

  /** Call this twice a second. While nobody relies on this process, a check waits until somebody does. */
  tick(isReader: boolean, isNeeded: boolean): void {
    const { now, problems } = this.#services;
    this.#isReader = isReader;
    if (!isReader) problems.clear('address');
    if (now() >= this.#stillReadUntilMs) problems.clear('former');
    if (isNeeded && now() - this.#checkedMs >= (isReader ? this.#readerIntervalMs : OTHERS_INTERVAL_MS))
      void this.check();
  }

  /** Call this with the server that a new session has reached, and the one that the open connection leads to. */
  onSession(server: string, expected: string): void {
    if (server !== expected) void this.check();
    else this.#onReached(server);
  }

  /** Resolves to true if a recent connection to `url` has reached this server. */
  async leadsTo(server: string): Promise<boolean> {
    if (this.#services.now() - this.#checkedMs >= this.#readerIntervalMs + MAX_DELAY_MS) await this.check();
    return !this.#hasFailed && this.#servers.get(undefined) === server;
  }

  /** It never rejects. */
  check(): Promise<void> {
    this.#checking ??= this.#check().then(() => {
      this.#checking = undefined;
      void this.watchFormerServers();
    });
    return this.#checking;
  }

  /**
   * A pool keeps its connections to a former server, and nothing reveals which loads have used them. Their values would outlast
   * those connections, so all values are invalidated whenever the statistics of that server show further reads.
   */
  async watchFormerServers(): Promise<void> {
    if (this.#isLooking) return;
    this.#isLooking = true;
    // If the cache fails, the election reports it, and the next check tries again.
    for (const [address, former] of [...this.#formers]) await this.#lookAt(address, former).catch(() => {});
    this.#isLooking = false;
  }

  async #check(): Promise<void> {
    const { database, problems, now } = this.#services;
    const startMs = now();
    try {
      const server = await this.#locate(undefined);
      if (this.#isReader) await Promise.all(database.replicas.map((replica) => this.#locate(replica)));
      this.#onReached(server);
    } catch (error) {
      // A server that has reached max_connections is the last one that should get the queries of an untrusted cache.
      if (!(error instanceof TooManyConnections)) {
        this.#hasFailed = true;
        if (this.#isReader) problems.fail('address', error);
      }
    }
    this.#checkedMs = startMs;
  }

  async #locate(address: Address): Promise<string> {
    const { database, inform, now } = this.#services;
    const server = await database.locate(address);
    this.#servers.set(address, server);
    if (server === (await database.identity(address))) return server;
    this.#formers.get(address)?.server.close();
    this.#formers.set(address, { server: database.leave(address), readMs: now() });
    if (address === undefined) this.onLeft();
    else inform(`The address of the replica ${address} now leads to another server.`);
    return server;
  }

  #onReached(server: string): void {
    this.#servers.set(undefined, server);
    this.#hasFailed = false;
    this.#services.problems.clear('address');
  }

  async #lookAt(address: Address, former: Former): Promise<void> {
    const { problems, now, warn } = this.#services;
    const usage = await former.server.usage().catch(() => undefined);
    // The address may have switched back, a replica may have become the primary, or a pooler may have moved the connection.
    const isFormer = usage !== undefined && ![...this.#servers.values()].includes(usage.server);
    if (!isFormer || usage.reads !== former.reads) {
      const isRepeated = former.reads !== undefined;
      await invalidate(this.#services, [{ scope: ALL, cause: isRepeated ? 'former server' : 'switch' }]);
      [former.reads, former.readMs] = [usage?.reads, now()];
      if (isRepeated && isFormer && usage.hasSessions) {
        this.#stillReadUntilMs = now() + STILL_READ_MS;
        problems.fail('former', new Error(STILL_READ));
        warn(STILL_READ);
      }
    }
    if (isFormer && usage.hasSessions && now() - former.readMs < MAX_QUIET_MS) return;
    former.server.close();
    if (this.#formers.get(address) === former) this.#formers.delete(address);
    if (this.#formers.size === 0) problems.clear('former');
  }
}
