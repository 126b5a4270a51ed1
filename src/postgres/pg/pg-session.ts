/**
 * Implements ReplicationSession on a replication connection. The server ends the session, and drops its slots, if this process stops
 * responding: after `wal_sender_timeout` while it streams, and after `idle_session_timeout` otherwise.
 */
import { hostTime, pause } from '../../engines/index.js';
import type { ReplicationSession } from '../database/database-port.js';
import type { LogMessage, LogPositions } from '../database/log-messages.pure.js';
import { SERVER_IDENTITY, SESSION_NAME } from '../database/server-queries.js';
import type { ServerStatus } from '../database/server-rules.pure.js';
import { MAX_START_MS } from '../election/election.pure.js';
import { encodeStatus, PgOutputDecoder } from '../log/pgoutput.js';
import { PgConnection } from './pg-connection.js';
import { explainReplicationFailure } from './pg-failures.js';

/** It is half of `idle_session_timeout`. */
const PING_MS = 5_000;

/**
 * The application name is set again, because a pooler may have dropped it. PostgreSQL sends a part of a running transaction whenever
 * it has collected `logical_decoding_work_mem`. All marks wait during that part, even if its tables are not published, so it is kept small.
 */
const SETTINGS = `
SET role = none;
SET application_name = '${SESSION_NAME}';
SET wal_sender_timeout = '5s';
SET idle_session_timeout = '10s';
SET logical_decoding_work_mem = '4MB';
SET lock_timeout = ${MAX_START_MS};
SET statement_timeout = ${MAX_START_MS};
SELECT set_config(name, '0', false) FROM pg_settings WHERE name = 'transaction_timeout';
SELECT set_config('client_connection_check_interval', '1s', false) WHERE version() ILIKE '%linux%';
SELECT json_build_array(pg_backend_pid(), ${SERVER_IDENTITY})`;

export interface SessionOptions {
  readonly url: string;
  readonly publication: string;
  /** Further options for `pg.Client`. */
  readonly connection: object;
  /** See `PgConnection`. */
  readonly onSent?: (statements: number) => void;
}

export class PgSession implements ReplicationSession {
  pid = 0;
  server = '';
  /** The slot that this session has acquired last. */
  #slot: string | undefined;
  readonly #connection: PgConnection;
  readonly #publication: string;
  /** Error messages take the name of the role and the server's limits from this status. */
  readonly #status: ServerStatus;
  #isStreaming = false;

  constructor({ url, connection, publication, onSent }: SessionOptions, status: ServerStatus) {
    const config = { ...connection, replication: 'database', application_name: SESSION_NAME };
    this.#connection = new PgConnection(url, config, onSent);
    this.#publication = publication;
    this.#status = status;
  }

  get isOpen(): boolean {
    return this.#connection.failure === undefined;
  }

  get isReading(): boolean {
    return this.#isStreaming && this.isOpen;
  }

  async start(): Promise<void> {
    // This fails if a pooler has ignored the request for replication. A slot would then outlive this connection.
    await this.#query('IDENTIFY_SYSTEM');
    [this.pid, this.server] = JSON.parse((await this.#query(SETTINGS)) as string);
    this.#keepAlive().catch(() => {});
  }

  /**
   * This waits for the running transactions. It must not use the SQL function, which holds a snapshot in the meantime. `CREATE INDEX
   * CONCURRENTLY` would wait for that snapshot, while the transaction that holds the lock of its migration waits for the index.
   */
  async createSlot(name: string): Promise<void> {
    // Only an SQL statement starts the timer of `client_connection_check_interval`, which then also runs during the next command.
    await this.#query('SELECT 1');
    await this.#query(
      `CREATE_REPLICATION_SLOT ${name} TEMPORARY LOGICAL pgoutput (SNAPSHOT 'nothing')`,
      MAX_START_MS,
    );
    this.#slot = name;
  }

  async copySlot(from: string, to: string): Promise<void> {
    // If the source has disappeared, the old copy must survive, and an error would drop it.
    const drop = this.#slot === to ? `pg_drop_replication_slot('${to}'),` : '';
    await this.#query(
      `SELECT ${drop} pg_copy_logical_replication_slot('${from}', '${to}', true) FROM pg_replication_slots WHERE slot_name = '${from}'`,
    );
    this.#slot = to;
  }

  async renameSlot(from: string, to: string): Promise<void> {
    await this.#query(
      `SELECT pg_copy_logical_replication_slot('${from}', '${to}', true), pg_drop_replication_slot('${from}')`,
    );
    this.#slot = to;
  }

  async stream(slot: string, onMessage: (message: LogMessage) => void): Promise<never> {
    this.#isStreaming = true;
    const decoder = new PgOutputDecoder();
    const options = `proto_version '2', streaming 'on', publication_names '"${this.#publication}"', messages 'true'`;
    try {
      return await this.#connection.stream(
        `START_REPLICATION SLOT ${slot} LOGICAL 0/0 (${options})`,
        (chunk) => {
          const message = decoder.decode(chunk);
          if (message !== undefined) onMessage(message);
        },
      );
    } catch (error) {
      throw explainReplicationFailure(error, this.#status);
    }
  }

  report(positions: LogPositions): void {
    this.#connection.sendToStream(encodeStatus(positions));
  }

  close(): void {
    this.#connection.close();
  }

  async #keepAlive(): Promise<void> {
    for (;;) {
      await pause(hostTime, PING_MS, false);
      if (this.#isStreaming) return;
      await this.#query('SELECT 1');
    }
  }

  async #query(text: string, deadlineMs?: number): Promise<string | undefined> {
    try {
      return await this.#connection.query(text, [], deadlineMs);
    } catch (error) {
      throw explainReplicationFailure(error, this.#status);
    }
  }
}
