/**
 * A model of the parts of PostgreSQL that a follower relies on: transactions that reach the log before queries see them, a
 * replica that can lag, a catalog, and temporary slots. Every table has the columns `id` and `team`, and each row has a version.
 */
import { createHash } from 'node:crypto';
import type { CatalogFacts, TableFacts } from './catalog/catalog.pure.js';
import { COLUMNS_FIELD, Description, FactsBuilder } from './catalog/descriptions.js';
import type { LogMessage } from './database/log-messages.pure.js';
import type { ServerStatus } from './database/server-rules.pure.js';

export interface Row {
  readonly id: number;
  readonly team: number;
  readonly version: number;
}

export class SimulatedTable {
  readonly name: string;
  readonly oid: number;
  /** It is undefined while the table is not published. */
  membership: string | undefined = 'first';
  /** The columns whose old values are logged. */
  identity = ['id'];
  /** The columns that have an index. */
  indexed = ['id'];
  /** False for a table whose changes never reach the log, although it is published. */
  isLogged = true;
  /** It is raised by schema changes that leave no trace in the log. */
  revision = 0;

  constructor(name: string, oid: number) {
    this.name = name;
    this.oid = oid;
  }

  facts(membership: string): TableFacts {
    const column = { type: 'int4', isNullable: false, isGenerated: false, isDeterministic: true };
    const part = {
      oid: this.oid,
      version: this.revision,
      isFollowable: this.isLogged,
      describesRows: true,
      keyColumns: this.identity,
      logsAllColumns: false,
      allowsFull: true,
      hasIdentity: true,
    };
    const columns = ['id', 'team'].map((name) => ({ ...column, name }));
    return { name: `public.${this.name}`, membership, parts: [part], columns };
  }
}

type Rows = Map<number, Row>;

export class Transaction {
  readonly xid: bigint;
  readonly messages: LogMessage[] = [];
  readonly effects: { readonly table: SimulatedTable; readonly apply: (rows: Rows) => void }[] = [];
  /** The position of the commit record, once it is in the log. */
  lsn: bigint | undefined;
  readonly #server: SimulatedPostgres;

  constructor(server: SimulatedPostgres, xid: bigint) {
    this.#server = server;
    this.xid = xid;
  }

  /** Inserts or updates a row, and gives it a new version. */
  write(table: SimulatedTable, id: number, team?: number): this {
    const old = this.#server.rows(table).get(id);
    const row = { id, team: team ?? old?.team ?? 1, version: ++this.#server.lastVersion };
    const logged = table.identity;
    const valuesOf = (column: string) =>
      old === undefined || logged.includes(column)
        ? [old ?? row, row].map((one) => String(one[column as keyof Row]))
        : undefined;
    const newValuesOf = (column: string) => [String(row[column as keyof Row])];
    const change = { relation: table.oid, isInsert: old === undefined, valuesOf, newValuesOf };
    return this.#add(table, (rows) => rows.set(id, row), { kind: 'row', ...change });
  }

  truncate(table: SimulatedTable): this {
    return this.#add(table, (rows) => rows.clear(), { kind: 'truncate', relations: [table.oid] });
  }

  /** Changes every row without logging it, like `ALTER COLUMN ... TYPE ... USING`. */
  rewrite(table: SimulatedTable): this {
    const version = ++this.#server.lastVersion;
    table.revision++;
    return this.#add(table, (rows) => {
      for (const row of rows.values()) rows.set(row.id, { ...row, version });
    });
  }

  /** Makes the streams send the changes so far, as they do if a transaction is large. */
  overflow(): this {
    this.#server.overflowing.add(this);
    for (const listener of this.#server.listeners) listener();
    return this;
  }

  /** Writes the commit record. Queries do not see the transaction yet, as while it waits for a standby. */
  logCommit(): this {
    this.lsn ??= this.#server.append(this);
    return this;
  }

  commit(): void {
    this.logCommit();
    this.#server.reveal(this);
  }

  #add(table: SimulatedTable, apply: (rows: Rows) => void, message?: LogMessage): this {
    this.effects.push({ table, apply });
    if (message !== undefined && table.membership !== undefined && table.isLogged)
      this.messages.push(message);
    return this;
  }
}

export interface Slot {
  readonly pid: number;
  confirmed: bigint;
}

export class SimulatedPostgres {
  static #count = 0;
  /** The fingerprint of the views, functions and policies. */
  definitions = 'first/none/none';
  readonly id = `server ${++SimulatedPostgres.#count}`;
  readonly users: SimulatedTable;
  readonly teams: SimulatedTable;
  /** Further tables, which nobody reads or writes. */
  readonly others: SimulatedTable[] = [];
  /** The value of REACH_VERSION. */
  reach = '';
  readonly slots = new Map<string, Slot>();
  readonly log: Transaction[] = [];
  /** The running transactions that are sent in parts. */
  readonly overflowing = new Set<Transaction>();
  /** The streams, which are called whenever the log has grown. */
  readonly listeners = new Set<() => void>();
  /** The function that ends each replication session, by its pid. */
  readonly sessions = new Map<number, () => void>();
  settings: Partial<ServerStatus> = {};
  isDown = false;
  /** While this is set, no session can be opened. */
  sessionFailure: Error | undefined;
  /** How much of the log each slot holds back. */
  heldBytes = 0;
  /** While this is set, the open connections work, but the checks of an address fail. */
  loginFailure: Error | undefined;
  /** The number of connections that have only checked an address. */
  checks = 0;
  /** The number of queries that the application has sent to the primary, and to its replica. */
  readonly reads = { primary: 0, replica: 0 };
  lastVersion = 0;
  lastPid = 0;
  /** While this is set, the replica replays nothing after this position. */
  replicaPausedAt: bigint | undefined;
  readonly #rows = new Map<SimulatedTable, Rows>();
  readonly #running = new Set<bigint>();
  /** The lower 32 bits of the transaction IDs soon wrap around. */
  #nextXid = 2n ** 33n - 5n;
  #firstUnseen = this.#nextXid;
  #schema = '';

  constructor(firstOid = 101) {
    this.users = new SimulatedTable('users', firstOid);
    this.teams = new SimulatedTable('teams', firstOid + 1);
  }

  /** Returns another primary with the same rows. A promoted standby also has the same catalog, and a logical copy has not. */
  fork(kind: 'standby' | 'logical copy'): SimulatedPostgres {
    const copy = new SimulatedPostgres(this.users.oid + (kind === 'standby' ? 0 : 100));
    const transaction = copy.begin();
    for (const name of ['users', 'teams'] as const)
      for (const row of this.rows(this[name]).values())
        transaction.effects.push({ table: copy[name], apply: (rows) => rows.set(row.id, row) });
    transaction.commit();
    while (kind === 'standby' && copy.lsn < this.lsn) copy.begin().commit();
    copy.users.identity = this.users.identity;
    copy.lastVersion = this.lastVersion + 1_000;
    return copy;
  }

  get lsn(): bigint {
    return BigInt(this.log.length);
  }

  begin(): Transaction {
    this.#commitSchemaChanges();
    this.#running.add(this.#nextXid);
    return new Transaction(this, this.#nextXid++);
  }

  append(transaction: Transaction): bigint {
    this.log.push(transaction);
    this.overflowing.delete(transaction);
    for (const listener of this.listeners) listener();
    return this.lsn;
  }

  reveal({ xid, effects }: Transaction): void {
    this.#running.delete(xid);
    if (xid >= this.#firstUnseen) this.#firstUnseen = xid + 1n;
    for (const { table, apply } of effects) apply(this.rows(table));
  }

  rows(table: SimulatedTable): Rows {
    if (!this.#rows.has(table)) this.#rows.set(table, new Map());
    return this.#rows.get(table) as Rows;
  }

  rowsOfReplica(table: SimulatedTable): Rows {
    const rows: Rows = new Map();
    for (const { effects } of this.log.slice(0, Number(this.replicaPausedAt ?? this.lsn)))
      for (const effect of effects) if (effect.table === table) effect.apply(rows);
    return rows;
  }

  snapshot(): string {
    this.#commitSchemaChanges();
    const running = [...this.#running].filter((xid) => xid < this.#firstUnseen);
    return `${running[0] ?? this.#firstUnseen}:${this.#firstUnseen}:${running.join(',')}`;
  }

  descriptions(): Description[] {
    return [this.users, this.teams, ...this.others].flatMap((table) => {
      if (table.membership === undefined) return [];
      const fields = [table.oid, table.indexed, table.facts(table.membership)];
      const text = fields
        .map((field) => JSON.stringify(field))
        .join('\t')
        .replace(',"columns":', COLUMNS_FIELD);
      const version = createHash('sha256').update(`${this.id} ${text}`).digest().readBigInt64BE();
      return new Description(`${version}\t${text}`);
    });
  }

  catalog(): CatalogFacts {
    const builder = new FactsBuilder();
    for (const description of this.descriptions()) builder.add(description);
    return builder.finish();
  }

  /** Returns the result of `reachQuery`, by which a test can tell the server and the version that it comes from. */
  names(): string {
    const lists = ['relations', 'functions', 'referenced', 'links', 'code', 'opaque'].map((name) => [
      name,
      [],
    ]);
    return JSON.stringify({ ...Object.fromEntries(lists), published: [this.id, this.reach] });
  }

  status(): ServerStatus {
    const { heldBytes } = this;
    return {
      server: this.id,
      version: 15,
      database: 'shop',
      user: 'app',
      isStandby: false,
      walLevel: 'logical',
      synchronousStandbyNames: '',
      mayReplicate: true,
      publication: 'complete',
      maxSlots: 10,
      maxSenders: 10,
      slotGeneration: '',
      maxWalBytes: 2 ** 30,
      limitsSlots: false,
      slots: Object.fromEntries(
        [...this.slots].map(([name, { pid }]) => [name, { pid, heldBytes, isOfDatabase: true }]),
      ),
      ...this.settings,
    };
  }

  /** Ends all sessions, and with them all slots. Set `isDown` to false to start the server again. */
  shutDown(): void {
    this.isDown = true;
    for (const end of this.sessions.values()) end();
  }

  /** The schema changes of `change` count as part of a transaction that it commits. */
  withoutOwnTransaction(change: () => void): void {
    change();
    this.#schema = this.#describeSchema();
  }

  #describeSchema(): string {
    return JSON.stringify([this.users, this.teams, this.others, this.definitions, this.reach]);
  }

  /** Tests change the schema by assignment. In PostgreSQL, that takes a transaction, which the log does not show. */
  #commitSchemaChanges(): void {
    const schema = this.#describeSchema();
    if (schema !== this.#schema) this.#firstUnseen = ++this.#nextXid;
    this.#schema = schema;
  }
}
