/** A PostgreSQL, perhaps a cache server, and the application processes that use them. */
import { dirname } from 'node:path';
import { freePort } from '#test/harness/ports.js';
import { startPostgres, type TestPostgres } from '#test/harness/postgres.js';
import { type Contender, type RunningServer, startServer } from '../node/servers.js';
import { childrenOf, cpuMs, familyCpuMs } from '../proc.js';
import {
  type RunningScript,
  removeAtExit,
  startScript,
  stopChild,
  temporaryDirectory,
} from '../processes.js';
import { sum } from '../statistics.js';
import type { Task } from './application-process.js';
import { READER_ROLE } from './connect.js';

/** Returns a file of an application's own project. This module runs from dist/bench/applications. */
export function projectFile(name: string, file: string): URL {
  return new URL(`../../../bench/applications/${name}/${file}`, import.meta.url);
}

/** Autovacuum would disturb single rounds. */
const SETTINGS = { wal_level: 'logical', autovacuum: 'off' };

export interface ApplicationProcess extends RunningScript {
  readonly port: number;
}

export interface CpuMs {
  readonly application: number;
  readonly postgres: number;
  /** The part of `postgres` that serves the connections of `nuthatch/postgres` itself. */
  readonly following: number;
  readonly node: number;
}

export class Deployment {
  readonly postgres: TestPostgres;
  readonly node: RunningServer | undefined;
  readonly #started: RunningScript[] = [];

  static async start(cacheServer?: Contender): Promise<Deployment> {
    const postgres = (await startPostgres(SETTINGS)) as TestPostgres;
    removeAtExit(dirname(postgres.dataDirectory));
    await postgres.sql(`CREATE ROLE ${READER_ROLE} LOGIN REPLICATION`);
    const options = { core: undefined, maxMemoryBytes: 1024 ** 3 };
    return new Deployment(postgres, cacheServer && (await startServer(cacheServer, options)));
  }

  private constructor(postgres: TestPostgres, node: RunningServer | undefined) {
    this.postgres = postgres;
    this.node = node;
  }

  /** Starts a script, and passes the URLs of the servers to it. */
  async startScript(url: URL, task: object): Promise<RunningScript> {
    const urls = {
      databaseUrl: this.postgres.url,
      cacheUrl: this.node && `redis://127.0.0.1:${this.node.port}`,
    };
    const script = await startScript(url, { ...urls, ...task });
    this.#started.push(script);
    return script;
  }

  async startApplication(name: string, overrides: Partial<Task> = {}): Promise<ApplicationProcess> {
    const [module, port] = [projectFile(name, 'server.mjs').href, await freePort()];
    const task = { module, port, action: 'start', directory: temporaryDirectory(), ...overrides };
    return { ...(await this.startScript(new URL('application-process.js', import.meta.url), task)), port };
  }

  /** Returns the CPU time of `processes` and of the servers while `work` runs. That of PostgreSQL covers all its processes. */
  async cpuDuring(processes: readonly RunningScript[], work: () => Promise<unknown>): Promise<CpuMs> {
    const before = this.#cpuSoFar(processes);
    await work();
    const [application, postgres, following, node] = this.#cpuSoFar(processes).map(
      (ms, at) => ms - before[at],
    );
    return { application, postgres, following, node };
  }

  #cpuSoFar(processes: readonly RunningScript[]): number[] {
    const { pid } = this.postgres.server;
    return [
      sum(processes.map(({ child }) => cpuMs(child.pid as number))),
      familyCpuMs(pid),
      sum(
        childrenOf(pid)
          .filter(({ title }) => title.includes(READER_ROLE))
          .map(({ ms }) => ms),
      ),
      this.node === undefined ? 0 : cpuMs(this.node.pid),
    ];
  }

  async stop(): Promise<void> {
    await Promise.all(this.#started.map(({ child }) => stopChild(child, 0)));
    await Promise.all([this.postgres.stop(), this.node?.stop()]);
  }
}
