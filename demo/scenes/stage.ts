/**
 * The servers and processes of a scene. Each caching library has its own server, database and application processes.
 *
 *   nuthatch       a node of this build
 *   the others     redis-server if it is installed, otherwise a node of this build, which the scene reports
 */
import { type Contender, findContender, type RunningServer, startServer } from '../../bench/node/servers.js';
import { Application, type Order, type Outcome } from './application.js';
import { Database, type DatabaseOptions } from './database.js';
import type { Screen } from './screen.js';
import type { WayName, WayOptions } from './ways.js';

const MAX_MEMORY_BYTES = 128 * 1024 ** 2;

export interface StageOptions {
  readonly processes: number;
  readonly database: DatabaseOptions;
  readonly reader: Omit<WayOptions, 'urls'>;
}

/** The server behind a caching library. */
export function serverFor(way: WayName): Contender {
  const wanted = findContender(way === 'nuthatch' ? 'nuthatch' : 'redis');
  if (typeof wanted !== 'string') return wanted;
  const ours = findContender('nuthatch');
  if (typeof ours === 'string') throw new Error(ours);
  return ours;
}

/** What one caching library needs. */
export class Stage {
  readonly way: WayName;
  readonly database: Database;
  readonly applications: readonly Application[];
  readonly #contender: Contender;
  readonly #screen: Screen;
  readonly #column: number;
  #server: RunningServer;

  private constructor(
    way: WayName,
    server: RunningServer,
    options: StageOptions,
    screen: Screen,
    column: number,
  ) {
    this.way = way;
    this.#server = server;
    this.#contender = server.contender;
    this.#screen = screen;
    this.#column = column;
    this.database = new Database({
      ...options.database,
      onChange: (database) => {
        this.figure('queries', String(database.queries));
        this.figure('concurrent queries', `${database.atOnce}, at most ${database.mostAtOnce}`);
      },
    });
    this.applications = Array.from({ length: options.processes }, () => new Application(this.database));
  }

  /** Starts server and application, and waits until they are connected. */
  static async set(way: WayName, options: StageOptions, screen: Screen, column: number): Promise<Stage> {
    const server = await startServer(serverFor(way), { core: undefined, maxMemoryBytes: MAX_MEMORY_BYTES });
    const stage = new Stage(way, server, options, screen, column);
    await stage.tellAll({
      kind: 'open',
      way,
      options: { ...options.reader, urls: [`redis://127.0.0.1:${server.port}`] },
    });
    return stage;
  }

  note(text: string): void {
    this.#screen.note(this.#column, text);
  }

  figure(name: string, value: string): void {
    this.#screen.figure(this.#column, name, value);
  }

  /** Sends a command to all processes and adds up their results. */
  async tellAll(order: Order): Promise<Outcome> {
    return joined(await Promise.all(this.applications.map((application) => application.tell(order))));
  }

  /** Stops the server process; its sockets stay open. */
  freezeServer(): void {
    process.kill(this.#server.pid, 'SIGSTOP');
  }

  killServer(): void {
    process.kill(this.#server.pid, 'SIGKILL');
  }

  /** Starts a new, empty server at the same address. */
  async restartServer(): Promise<void> {
    const { port } = this.#server;
    await this.#server.stop();
    const options = { core: undefined, port, maxMemoryBytes: MAX_MEMORY_BYTES };
    this.#server = await startServer(this.#contender, options);
  }

  async clear(): Promise<void> {
    await Promise.all(this.applications.map((application) => application.stop()));
    await this.#server.stop();
  }
}

/** Adds up results of the same time. */
export function joined(outcomes: readonly Outcome[]): Outcome {
  const all: Outcome = { answers: 0, errors: {}, waiting: 0, slowestMs: 0, value: undefined, endNs: 0 };
  for (const { answers, errors, waiting, slowestMs, endNs } of outcomes) {
    all.answers += answers;
    all.waiting += waiting;
    all.slowestMs = Math.max(all.slowestMs, slowestMs);
    all.endNs = Math.max(all.endNs, endNs);
    for (const [name, count] of Object.entries(errors)) all.errors[name] = (all.errors[name] ?? 0) + count;
  }
  return all;
}
