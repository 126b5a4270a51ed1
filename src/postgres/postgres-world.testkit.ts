/**
 * Runs followers on virtual time, each as if it were in its own process, with one cache and one simulated PostgreSQL:
 *
 *   const world = new PostgresWorld();
 *   const [reader, spare] = await world.start(2);
 *   world.db.begin().write(world.db.users, 1).commit();
 *   reader.kill();
 */

import { randomUUID } from 'node:crypto';
import { AdapterApi } from '../client/adapter-api.js';
import { CacheWorld, read } from '../client/cache-world.testkit.js';
import { type Cache, type CacheBehavior, ClientError } from '../client/index.js';
import { captureLog } from '../client/internals.testkit.js';
import { pause, type TimeSource } from '../engines/index.js';
import type { Database, ReplicationSession } from './database/database-port.js';
import type { LogMessage, LogPositions } from './database/log-messages.pure.js';
import { Follower } from './follower/follower.js';
import { LostRace } from './problems/failures.js';
import type { FollowedCache, FollowedReadOptions } from './reads/followed-cache.js';
import { FollowedReads } from './reads/followed-reads.js';
import {
  type Row,
  SimulatedPostgres,
  type SimulatedTable,
  type Transaction,
} from './simulated-postgres.testkit.js';

export const MAX_LAG_MS = 5_000;
/** The server ends the sessions of a frozen process after this time. */
const SESSION_TIMEOUT_MS = 5_000;

export interface ProcessOptions {
  readonly cache?: CacheBehavior;
  /** True if the loaders of this process query the replica. */
  readonly usesReplica?: boolean;
  readonly maxLagMs?: number;
  /** How far the wall clock of this process is ahead. */
  readonly skewMs?: number;
  readonly name?: string;
  /** Followers with the same ID count as twins in one process. */
  readonly id?: string;
  /** The prefix of the part that follows the database. */
  readonly part?: string;
  readonly regions?: Parameters<CacheWorld['cache']>[2];
}

type Addresses = Record<'primary' | 'replica', SimulatedPostgres>;

export class PostgresWorld {
  readonly caches: CacheWorld;
  readonly db = new SimulatedPostgres();
  /** The primary to which `url` leads, and the one to whose standby the address of the replica leads. */
  readonly addresses: Addresses = { primary: this.db, replica: this.db };
  /** How long a request to the database, and its reply, take. */
  delayMs = (): number => 1;
  queries = 0;
  /** The number of queries for the catalog and the definitions. */
  schemaQueries = 0;
  /** How often the tables were listed, how many were described, and how often the map of names was read. */
  readonly work = { listings: 0, descriptions: 0, maps: 0 };
  /** The number of all statements of the followers. */
  ownStatements = 0;
  /** How much longer those queries take. Their result is that of their start. */
  schemaQueryMs = 0;
  readonly processes: SimulatedProcess[] = [];

  constructor(caches = new CacheWorld()) {
    this.caches = caches;
    this.db.begin().write(this.db.users, 1).write(this.db.users, 2).write(this.db.teams, 1).commit();
  }

  /** Gives the processes that start from now on a channel, without which they never doze. */
  withChannel(): this {
    this.caches.hasBus = true;
    return this;
  }

  /** Starts processes one after another. The first becomes the reader, and the second the spare. */
  async start(count: number, options: ProcessOptions = {}): Promise<SimulatedProcess[]> {
    const started: SimulatedProcess[] = [];
    while (started.length < count) {
      started.push(new SimulatedProcess(this, options));
      await this.pass(300);
    }
    return started;
  }

  pass(ms: number): Promise<void> {
    return this.caches.pass(ms);
  }

  /** Lets `ms` pass, and keeps these processes from dozing. */
  async keepReading(processes: readonly SimulatedProcess[], ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= 100) {
      for (const { follower } of processes) follower.isTrusted();
      await this.pass(Math.min(100, leftMs));
    }
  }

  /** Lets `ms` pass, and returns the result of a promise that must have settled by then. */
  finish<T>(promise: Promise<T>, ms = 100): Promise<T> {
    return read(this.caches, promise, ms) as Promise<T>;
  }

  /** While this is true, the cache acknowledges no deletion of a tag. */
  failTagDeletes(isFailing: boolean): void {
    this.caches.isDown = (name) => name.includes('\0tag');
    this.caches.failure = isFailing ? new ClientError('CONNECTION_LOST', 'The shard is down.') : undefined;
  }
}

export class SimulatedProcess {
  readonly cache: Cache;
  readonly follower: Follower;
  readonly followed: FollowedCache;
  /** The lines that the cache has logged. */
  readonly lines: string[] = [];
  readonly time: TimeSource;
  /** While this is set, the process cannot reach the database. */
  isCutOff = false;
  /** Replace this to give the process its own view of the addresses. */
  addresses: Addresses;
  /** While this is set, the application's pool keeps its connections to this server. */
  poolServer: SimulatedPostgres | undefined;
  /** The number of open connections of the follower, without its replication sessions. */
  connections = 0;
  readonly #world: PostgresWorld;
  readonly #usesReplica: boolean;
  readonly #sessions = new Set<SimulatedSession>();
  /** The timers that came due while the process was frozen. */
  #frozen: (() => void)[] | undefined;

  constructor(
    world: PostgresWorld,
    {
      cache,
      usesReplica = false,
      maxLagMs = MAX_LAG_MS,
      skewMs = 0,
      name = 'nuthatch',
      id = randomUUID(),
      part,
      regions,
    }: ProcessOptions = {},
  ) {
    const { time } = world.caches;
    this.#world = world;
    this.#usesReplica = usesReplica;
    this.addresses = world.addresses;
    world.processes.push(this);
    this.time = {
      now: () => time.now(),
      wallMs: () => time.now() + skewMs,
      later: (run, ms) => {
        let isCancelled = false;
        const fire = (): void => void (isCancelled || (this.#frozen?.push(fire) ?? run()));
        const timer = time.later(fire, ms);
        return {
          cancel: () => {
            isCancelled = true;
            timer.cancel();
          },
        };
      },
    };
    this.cache = world.caches.cache({ ttl: '1d', near: false, ...cache }, this.time, regions);
    captureLog(this.cache, this.lines);
    const api = new AdapterApi(part === undefined ? this.cache : this.cache.part(part));
    this.follower = new Follower(api, () => this.#connect(), { id, name, maxLagMs }, this.time);
    this.followed = FollowedReads.of(api, this.follower) as unknown as FollowedCache;
  }

  get role(): string {
    return this.followed.stats().role;
  }

  get isFrozen(): boolean {
    return this.#frozen !== undefined;
  }

  /** Runs a query of the application. */
  select<T>(table: SimulatedTable, pick: (rows: ReadonlyMap<number, Row>) => T): Promise<T> {
    const role = this.#usesReplica ? 'replica' : 'primary';
    const db = this.poolServer ?? this.addresses[role];
    const own = table.name === 'users' ? db.users : db.teams;
    this.#world.queries++;
    return this.ask(db, () => {
      db.reads[role]++;
      return pick(this.#usesReplica ? db.rowsOfReplica(own) : db.rows(own));
    });
  }

  /** Reads the version of a user through the cache. It is 0 if the user does not exist. */
  user(id = 1, options?: FollowedReadOptions): Promise<number> {
    const load = () => this.select(this.#world.db.users, (rows) => rows.get(id)?.version ?? 0);
    return this.followed.getOrLoad(`user:${id}`, load, { dependsOn: { users: { id } }, ...options });
  }

  /** Reads the IDs of a team's users through the cache. */
  members(team: number): Promise<number[]> {
    const pick = (rows: ReadonlyMap<number, Row>) =>
      [...rows.values()].filter((row) => row.team === team).map(({ id }) => id);
    const load = () => this.select(this.#world.db.users, pick);
    return this.followed.getOrLoad(`members:${team}`, load, { dependsOn: { users: { team } } });
  }

  freeze(): void {
    const frozen: (() => void)[] = [];
    this.#frozen = frozen;
    this.#world.caches.time.later(() => this.#frozen === frozen && this.#endSessions(), SESSION_TIMEOUT_MS);
  }

  thaw(): void {
    const due = this.#frozen ?? [];
    this.#frozen = undefined;
    for (const fire of due) this.#world.caches.time.later(fire, 0);
  }

  kill(): void {
    this.freeze();
    this.#endSessions();
  }

  /** Sends a request to the database. */
  async ask<T>(db: SimulatedPostgres, execute: () => T): Promise<T> {
    const world = this.#world;
    await pause(this.time, world.delayMs());
    if (db.isDown || this.isCutOff) throw new Error('The database is unreachable.');
    const result = execute();
    await pause(this.time, world.delayMs());
    return result;
  }

  #endSessions(): void {
    for (const session of this.#sessions) session.close();
  }

  #connect(): Database {
    /** The servers of the open connections. */
    const open: Partial<Addresses> = {};
    const sessions: SimulatedSession[] = [];
    const { work } = this.#world;
    let isClosed = false;
    const askOn = <T>(db: SimulatedPostgres, execute: (db: SimulatedPostgres) => T): Promise<T> =>
      this.ask(db, () => {
        if (isClosed) throw new Error('The connections have been closed.');
        this.#world.ownStatements++;
        return execute(db);
      });
    const connection = (role: keyof Addresses): SimulatedPostgres => {
      if (open[role] === undefined || open[role].isDown) open[role] = this.addresses[role];
      return open[role];
    };
    const ask = <T>(execute: (db: SimulatedPostgres) => T): Promise<T> =>
      askOn(connection('primary'), execute);
    const check = async <T>(execute: (db: SimulatedPostgres) => T): Promise<T> => {
      this.#world.schemaQueries++;
      const result = await ask(execute);
      if (this.#world.schemaQueryMs > 0) await pause(this.time, this.#world.schemaQueryMs);
      return result;
    };
    const roleOf = (replica: string | undefined) => (replica === undefined ? 'primary' : 'replica');
    const identityOf = (db: SimulatedPostgres, replica: string | undefined): string =>
      db.id + (replica ?? '');
    this.connections++;
    const commit = (db: SimulatedPostgres, ...messages: LogMessage[]): bigint => {
      const transaction = db.begin();
      transaction.messages.push(...messages);
      transaction.commit();
      return transaction.xid;
    };
    const describe = ({ name, membership }: SimulatedTable) =>
      ({
        name: `public.${name}`,
        isView: false,
        root: null,
        hasIdentity: true,
        allowsFull: true,
        published: membership ? 'by name' : 'no',
      }) as const;
    return {
      replicas: this.#usesReplica ? ['standby:5432'] : [],
      status: () => ask((db) => db.status()),
      catalogVersion: () =>
        check((db) => `${db.descriptions().reduce((sum, { version }) => sum + BigInt(version), 0n)}`),
      describeTables: async (known, onLine) => {
        work.listings++;
        for (const { version, line } of await check((db) => db.descriptions())) {
          if (!known.includes(version)) work.descriptions++;
          onLine(known.includes(version) ? version : line);
        }
      },
      definitions: () => check((db) => [db.definitions, db.reach]),
      reach: () => {
        work.maps++;
        return check((db) => db.names());
      },
      identity: (replica) => askOn(connection(roleOf(replica)), (db) => identityOf(db, replica)),
      locate: (replica) =>
        askOn(this.addresses[roleOf(replica)], (db) => {
          db.checks++;
          if (db.loginFailure !== undefined) throw db.loginFailure;
          return identityOf(db, replica);
        }),
      leave: (replica) => {
        const role = roleOf(replica);
        const former = connection(role);
        delete open[role];
        const usage = () => ({
          server: identityOf(former, replica),
          hasSessions: this.#world.processes.some(({ poolServer }) => poolServer === former),
          reads: former.reads[role],
        });
        return { usage: () => askOn(former, usage), close: () => {} };
      },
      sizes: () => ask(() => []),
      relations: () => ask((db) => [db.users, db.teams].map(describe)),
      emitMessage: (prefix, content) => ask((db) => void commit(db, { kind: 'message', prefix, content })),
      snapshot: () => ask((db) => db.snapshot()),
      newTransactionId: () => ask(commit),
      flushedLsn: () => ask((db) => db.lsn),
      writtenLsn: () => ask((db) => db.lsn),
      replayedLsn: () => askOn(connection('replica'), (db) => db.replicaPausedAt ?? db.lsn),
      openSession: () =>
        askOn(this.addresses.primary, (db) => {
          if (db.sessionFailure !== undefined) throw db.sessionFailure;
          const session = new SimulatedSession(db, this, this.#world.delayMs);
          this.#sessions.add(session);
          sessions.push(session);
          return session;
        }),
      close: () => {
        isClosed = true;
        this.connections--;
        for (const session of sessions) session.close();
      },
    };
  }
}

class SimulatedSession implements ReplicationSession {
  readonly pid: number;
  readonly server: string;
  readonly #db: SimulatedPostgres;
  readonly #process: SimulatedProcess;
  readonly #delayMs: () => number;
  #streamed: string | undefined;
  #onClose = (): void => {};

  constructor(db: SimulatedPostgres, process: SimulatedProcess, delayMs: () => number) {
    this.#db = db;
    this.#process = process;
    this.#delayMs = delayMs;
    this.pid = ++db.lastPid;
    this.server = db.id;
    db.sessions.set(this.pid, () => this.close());
  }

  get isOpen(): boolean {
    return this.#db.sessions.has(this.pid);
  }

  createSlot(name: string): Promise<void> {
    return this.#change(() => this.#acquire(name, this.#db.lsn));
  }

  copySlot(from: string, to: string): Promise<void> {
    return this.#change((slots) => {
      const source = slots.get(from);
      if (source === undefined) return;
      if (slots.get(to)?.pid === this.pid) slots.delete(to);
      this.#acquire(to, source.confirmed);
    });
  }

  renameSlot(from: string, to: string): Promise<void> {
    return this.#change((slots) => {
      const source = slots.get(from);
      if (source === undefined) throw new LostRace();
      this.#acquire(to, source.confirmed);
      slots.delete(from);
    });
  }

  async stream(slot: string, onMessage: (message: LogMessage) => void): Promise<never> {
    const db = this.#db;
    let sent = await this.#change((slots) => slots.get(slot)?.confirmed ?? 0n);
    const sentMessages = new Map<Transaction, number>();
    const send = (): void => {
      if (!db.sessions.has(this.pid)) return;
      for (const transaction of [...db.log.slice(Number(sent)), ...db.overflowing]) {
        const { messages, lsn } = transaction;
        // PostgreSQL skips a transaction that has nothing to publish.
        if (messages.length === 0) continue;
        const xid = Number(transaction.xid & 0xffff_ffffn);
        onMessage({ kind: 'begin', xid });
        for (const message of messages.slice(sentMessages.get(transaction))) onMessage(message);
        if (lsn === undefined) sentMessages.set(transaction, messages.length);
        if (sentMessages.has(transaction)) onMessage({ kind: 'pause' });
        if (lsn !== undefined) onMessage({ kind: 'commit', xid, lsn });
      }
      sent = db.lsn;
      onMessage({ kind: 'keepalive', lsn: sent, wantsReply: false });
    };
    const sendSoon = (): void => void this.#process.time.later(send, this.#delayMs(), false);
    this.#streamed = slot;
    db.listeners.add(sendSoon);
    sendSoon();
    await new Promise<void>((resolve) => {
      this.#onClose = resolve;
      if (!db.sessions.has(this.pid)) resolve();
    });
    db.listeners.delete(sendSoon);
    await pause(this.#process.time, 1);
    throw new Error('The stream has ended.');
  }

  report({ confirmed }: LogPositions): void {
    const slot = this.#db.slots.get(this.#streamed ?? '');
    if (slot?.pid === this.pid && confirmed > slot.confirmed) slot.confirmed = confirmed;
  }

  close(): void {
    const { sessions, slots } = this.#db;
    sessions.delete(this.pid);
    for (const [name, { pid }] of slots) if (pid === this.pid) slots.delete(name);
    this.#onClose();
  }

  #acquire(name: string, confirmed: bigint): void {
    if (this.#db.slots.has(name)) throw new LostRace();
    this.#db.slots.set(name, { pid: this.pid, confirmed });
  }

  #change<T>(change: (slots: SimulatedPostgres['slots']) => T): Promise<T> {
    return this.#process.ask(this.#db, () => {
      if (!this.#db.sessions.has(this.pid)) throw new Error('The session has ended.');
      return change(this.#db.slots);
    });
  }
}
