/** A PostgreSQL, a cache server, and the processes of the application that uses them. */
import { dirname } from 'node:path';
import { eventually } from '#test/harness/eventually.js';
import { startPostgres, type TestPostgres } from '#test/harness/postgres.js';
import { type Contender, type RunningServer, startServer, titleOf } from '../node/servers.js';
import { type RunningScript, removeAtExit, startScript, stopChild } from '../processes.js';
import { type Connections, SCHEMA } from './application.js';
import type { Commands } from './application-process.js';

const MAX_MEMORY_BYTES = 1024 ** 3;
/** Checkpoints and autovacuum would disturb single rounds. */
const SETTINGS = {
  wal_level: 'logical',
  shared_preload_libraries: 'pg_stat_statements',
  autovacuum: 'off',
  max_wal_size: '4GB',
};

export class Deployment {
  readonly postgres: TestPostgres;
  readonly server: RunningServer;
  /** The oldest process comes first. */
  readonly processes: ApplicationProcess[] = [];

  static async start(contender: Contender): Promise<Deployment> {
    const server = await startServer(contender, { core: undefined, maxMemoryBytes: MAX_MEMORY_BYTES });
    const postgres = (await startPostgres(SETTINGS)) as TestPostgres;
    // After Ctrl-C, the harness kills PostgreSQL, but would leave its large log behind.
    removeAtExit(dirname(postgres.dataDirectory));
    await postgres.sql(`CREATE EXTENSION pg_stat_statements; ${SCHEMA}`);
    return new Deployment(postgres, server);
  }

  private constructor(postgres: TestPostgres, server: RunningServer) {
    this.postgres = postgres;
    this.server = server;
  }

  get title(): string {
    return this.server.contender.ours ? 'Nuthatch' : titleOf(this.server.contender);
  }

  connections(near: Connections['near']): Connections {
    return { cacheUrl: `redis://127.0.0.1:${this.server.port}`, databaseUrl: this.postgres.url, near };
  }

  /** Starts processes one after another, until there are `count` of them. */
  async scaleTo(count: number, near: Connections['near'] = false): Promise<void> {
    const script = new URL('./application-process.js', import.meta.url);
    while (this.processes.length < count)
      this.processes.push(new ApplicationProcess(await startScript(script, this.connections(near))));
  }

  /** Waits until a process has the role, and returns it. */
  async find(role: 'reader' | 'spare' | 'waiting'): Promise<ApplicationProcess> {
    let found: ApplicationProcess | undefined;
    const isFound = async (): Promise<boolean> => {
      for (const one of this.processes) if ((await one.call('stats')).role === role) found = one;
      return found !== undefined;
    };
    await eventually(isFound, `a process with the role ${role}`, { intervalMs: 20 });
    return found as ApplicationProcess;
  }

  /** Ends a process, either with SIGKILL or after it has closed its cache. */
  async end(one: ApplicationProcess, how: 'kill' | 'close'): Promise<void> {
    this.processes.splice(this.processes.indexOf(one), 1);
    if (how === 'close') await one.call('close');
    await stopChild(one.script.child, 0);
  }

  async endProcesses(): Promise<void> {
    await Promise.all([...this.processes].map((one) => this.end(one, 'kill')));
  }

  /** Returns the processes of PostgreSQL that serve `nuthatch/postgres`. This leaves out the work of the writes themselves. */
  async backendPids(): Promise<number[]> {
    const rows = await this.postgres.sql(
      `SELECT pid FROM pg_stat_activity WHERE application_name LIKE 'nuthatch%'`,
    );
    return rows.map((row) => row['pid']);
  }

  async stop(): Promise<void> {
    await this.endProcesses();
    await Promise.all([this.postgres.stop(), this.server.stop()]);
  }
}

export class ApplicationProcess {
  readonly script: RunningScript;

  constructor(script: RunningScript) {
    this.script = script;
  }

  get pid(): number {
    return this.script.child.pid as number;
  }

  async call<Name extends keyof Commands>(
    name: Name,
    ...args: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>> {
    return ((await this.script.ask([name, ...args])) as { result: never }).result;
  }
}
