/**
 * Starts real PostgreSQL servers for a test, with their data in temporary directories. The environment variable
 * POSTGRES_PROGRAMS can name the directory of the programs. By default, the newest version that Debian has installed is used.
 *
 * PostgreSQL ends the session of a follower that is silent for a few seconds. A busy disk must therefore stall neither the
 * server nor the tests in this process, so the data is kept in memory if possible, and is created and deleted asynchronously.
 */
import { execFile } from 'node:child_process';
import { appendFileSync, chownSync, existsSync, readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { becomesTrue, succeeds } from './eventually.js';
import { createMemoryDirectory } from './memory-directory.js';
import { start, type TestServer } from './servers.js';

type Settings = Readonly<Record<string, string | number>>;

/** Debian installs each version below this directory. On other systems, the programs are on the PATH. */
const debianFolder = '/usr/lib/postgresql';
/** PostgreSQL refuses to run as root, so root starts it as this user. */
const unprivileged = 'nobody';
const programSuffix = process.platform === 'win32' ? '.exe' : '';
const startDeadlineMs = 30_000;
/** The server needs no Unix socket, and need not wait for the disk, because the data is temporary. */
const defaults: Settings = { listen_addresses: '127.0.0.1', unix_socket_directories: '', fsync: 'off' };

/** The directory of programs such as `postgres` and `psql`, or undefined if PostgreSQL is not installed. */
export const postgresPrograms = programFolder();

/** A value for the `skip` option of a test. */
export const missingPostgres =
  postgresPrograms === undefined && 'PostgreSQL is missing: apt-get install postgresql';

/** Starts PostgreSQL, or returns undefined if it is not installed. ALTER SYSTEM can override the settings later. */
export async function startPostgres(settings: Settings = {}): Promise<TestPostgres | undefined> {
  if (postgresPrograms === undefined) return undefined;
  const init = ['-U', 'shop', '--auth=trust', '--encoding=UTF8', '--locale=C', '--no-sync'];
  return TestPostgres.create('initdb', init, { ...defaults, ...settings });
}

export class TestPostgres {
  readonly #folder = createMemoryDirectory('nuthatch-postgres-');
  #uid: number | undefined;
  #server: TestServer | undefined;

  /** @param program The program that creates the data directory. */
  static async create(program: string, args: readonly string[], settings: Settings): Promise<TestPostgres> {
    const postgres = new TestPostgres();
    try {
      if (process.getuid?.() === 0) {
        postgres.#uid = Number(await output('id', ['-u', unprivileged]));
        chownSync(postgres.#folder, postgres.#uid, -1);
      }
      await output(programPath(program), ['-D', postgres.dataDirectory, ...args], postgres.#uid);
      const lines = Object.entries(settings).map(([name, value]) => `${name} = '${value}'\n`);
      appendFileSync(join(postgres.dataDirectory, 'postgresql.conf'), lines.join(''));
      await postgres.start();
      return postgres;
    } catch (error) {
      await postgres.stop();
      throw error;
    }
  }

  get dataDirectory(): string {
    return join(this.#folder, 'data');
  }

  /** The main process of the server. */
  get server(): TestServer {
    return this.#server as TestServer;
  }

  /** The URL for the superuser `shop`. */
  get url(): string {
    return `postgres://shop@127.0.0.1:${this.server.port}/postgres`;
  }

  /** Runs one or more statements on a new connection, and returns the rows of the last one. */
  async sql(text: string, url = this.url): Promise<pg.QueryResultRow[]> {
    const client = new pg.Client(url).on('error', () => {});
    await client.connect();
    try {
      return [await client.query(text)].flat().at(-1)?.rows ?? [];
    } finally {
      await client.end();
    }
  }

  /** Starts a standby of this server. `name` is the name by which `synchronous_standby_names` knows it. */
  startStandby(name: string): Promise<TestPostgres> {
    const args = ['-d', `${this.url}?application_name=${name}`, '-R', '--checkpoint=fast', '--no-sync'];
    return TestPostgres.create('pg_basebackup', args, {});
  }

  /** Starts the server. After `shutDown`, it gets the same port again. */
  async start(): Promise<void> {
    this.#server = await start(
      'postgres',
      (port) => [programPath('postgres'), '-D', this.dataDirectory, '-p', String(port)],
      { uid: this.#uid, port: this.#server?.port },
    );
    // PostgreSQL accepts connections a moment before it answers queries.
    const options = { timeoutMs: startDeadlineMs, intervalMs: 20 };
    if (!(await becomesTrue(() => succeeds(this.sql('SELECT')), options)))
      throw new Error(`PostgreSQL does not answer: ${this.server.output}`);
  }

  /** Stops the server, and keeps its data. An immediate shutdown is like a crash. */
  async shutDown(mode: 'fast' | 'immediate' = 'fast'): Promise<void> {
    // After SIGTERM alone, the server would wait for every client to disconnect.
    this.#server?.signal(mode === 'fast' ? 'SIGINT' : 'SIGQUIT');
    await this.#server?.stop();
  }

  /** Stops the server, and deletes its data. */
  async stop(): Promise<void> {
    await this.shutDown('immediate');
    await rm(this.#folder, { recursive: true, force: true });
  }
}

function programPath(name: string): string {
  return join(postgresPrograms ?? '', name);
}

function programFolder(): string | undefined {
  const versions = existsSync(debianFolder) ? readdirSync(debianFolder) : [];
  const newest = versions.sort((a, b) => Number(b) - Number(a))[0];
  const folders = [...(process.env['PATH'] ?? '').split(delimiter)];
  if (newest !== undefined) folders.unshift(join(debianFolder, newest, 'bin'));
  const chosen = process.env['POSTGRES_PROGRAMS'];
  return (chosen ? [chosen] : folders).find((folder) =>
    ['postgres', 'initdb'].every((name) => existsSync(join(folder, name + programSuffix))),
  );
}

async function output(program: string, args: readonly string[], uid?: number): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, { cwd: tmpdir(), uid });
  return stdout;
}
