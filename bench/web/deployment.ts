/** The processes of one row: its application processes, its own cache server, the proxy between them, and the load generator's connections. */
import { join } from 'node:path';
import type { TestPostgres } from '#test/harness/postgres.js';
import type { TcpProxy } from '#test/harness/tcp-proxy.js';
import { openPinger, type Pinger, startDelayingProxy } from '../load/delaying-proxy.js';
import { type Contender, type RunningServer, startServer } from '../node/servers.js';
import { cpuMs, familyCpuMs, mainThreadCpuMs } from '../proc.js';
import { pin, type RunningScript, startScript, stopChild, temporaryDirectory } from '../processes.js';
import { sum } from '../statistics.js';
import type { ApplicationSetup, Question } from './application-process.js';
import { Database } from './database.js';
import { HttpLoad } from './http-load.js';
import { startDatabase } from './postgres-database.js';
import { type RowName, rows } from './rows.js';
import type { Workload } from './situations.js';
import { type Keys, type Requests, SPARE_PRODUCTS, traffic } from './workload.js';

/** A row, together with the programs that run it. */
export interface Entrant {
  /** The name of the row, followed by `@CHECKOUT` if it uses another build. */
  readonly name: string;
  readonly row: RowName;
  readonly checkout: string;
  readonly server: Contender | undefined;
}

/** What all rows of a measurement have in common. */
export interface Setting {
  readonly workload: Workload;
  readonly keys: Keys;
  readonly applicationCore: number;
  readonly otherCore: number;
}

export interface CpuTimes {
  readonly applicationMs: number;
  /** The part of `applicationMs` outside the main threads. */
  readonly helperMs: number;
  readonly serverMs: number;
  readonly postgresMs: number;
}

const MAX_MEMORY_BYTES = 512 * 1024 ** 2;
/** Without this flag, some processes of the other libraries fall into expensive garbage collection. */
const PEER_ARGUMENTS = ['--no-allocation-site-pretenuring'];
/** Forwarding and polling add about this much to a round trip, beyond the delays of the proxy. */
const PROXY_OVERHEAD_MS = 0.15;
const SCRIPT = new URL('application-process.js', import.meta.url);

export class Deployment {
  readonly entrant: Entrant;
  readonly setting: Setting;
  /** The endless requests of this row. Each turn continues where the last one stopped. */
  readonly requests: Requests;
  readonly #server: RunningServer | undefined;
  readonly #postgres: TestPostgres | undefined;
  readonly #databasePath = join(temporaryDirectory(), 'versions');
  readonly #database: Database;
  #proxy: TcpProxy | undefined;
  #pinger: Pinger | undefined;
  #applications: RunningScript[] = [];
  #loads: HttpLoad[] = [];

  static async start(entrant: Entrant, setting: Setting): Promise<Deployment> {
    const options = { core: setting.otherCore, maxMemoryBytes: MAX_MEMORY_BYTES };
    const server = entrant.server && (await startServer(entrant.server, options));
    const { hasPostgres, valueKb, distanceMs } = setting.workload;
    const postgres = hasPostgres
      ? await startDatabase(setting.keys.count + SPARE_PRODUCTS, valueKb)
      : undefined;
    // The processes for its connections inherit the core.
    if (postgres !== undefined) pin(postgres.server.pid, setting.otherCore);
    const deployment = new Deployment(entrant, setting, server, postgres);
    if (server !== undefined && distanceMs > 0) {
      const delayMs = Math.max(0, distanceMs - PROXY_OVERHEAD_MS) / 2;
      deployment.#proxy = await startDelayingProxy(server.port, delayMs);
      deployment.#pinger = openPinger(deployment.#proxy.port);
    }
    await deployment.startApplications();
    return deployment;
  }

  private constructor(entrant: Entrant, setting: Setting, server?: RunningServer, postgres?: TestPostgres) {
    this.entrant = entrant;
    this.setting = setting;
    this.requests = traffic(setting.keys, setting.workload.deleteEvery);
    this.#server = server;
    this.#postgres = postgres;
    this.#database = Database.create(this.#databasePath, setting.keys.count + SPARE_PRODUCTS);
  }

  /** The connections of the workload, which are spread over all application processes. */
  get load(): HttpLoad {
    return this.#loads[0];
  }

  /** The connection that measures the round trip to the cache server, if that server is at a distance. */
  get pinger(): Pinger | undefined {
    return this.#pinger;
  }

  /** Starts the application processes, which replace any that are running. */
  async startApplications(): Promise<void> {
    await this.#stopApplications();
    const { processes, connections, node, valueKb, isSequential } = this.setting.workload;
    const setup: ApplicationSetup = {
      row: this.entrant.row,
      checkout: this.entrant.checkout,
      processes,
      port: (this.#proxy ?? this.#server)?.port ?? 0,
      databasePath: this.#databasePath,
      postgresUrl: this.#postgres?.url,
      valueKb,
      isSequential,
    };
    const flags = rows[this.entrant.row].nuthatch === undefined ? PEER_ARGUMENTS : [];
    const starting = Array.from({ length: processes }, () => startScript(SCRIPT, setup, node, flags));
    this.#applications = await Promise.all(starting);
    this.#loads = [await HttpLoad.open(await this.ask<number>('port'), connections, this.#database)];
  }

  /** Opens further connections, to one application process only. */
  async connectTo(index: number, connections: number): Promise<HttpLoad> {
    const port = (await this.#applications[index].ask('port')) as number;
    const load = await HttpLoad.open([port], connections, this.#database);
    this.#loads.push(load);
    return load;
  }

  /** Returns the answer of each application process. */
  ask<Answer>(question: Question): Promise<Answer[]> {
    return Promise.all(this.#applications.map((one) => one.ask(question) as Promise<Answer>));
  }

  pinApplications(...cores: number[]): void {
    for (const pid of this.#pids()) pin(pid, ...cores);
  }

  killFirstApplication(): void {
    this.#applications.shift()?.child.kill('SIGKILL');
  }

  /** Returns the CPU time so far. */
  cpu(): CpuTimes {
    const applicationMs = sum(this.#pids().map(cpuMs));
    return {
      applicationMs,
      helperMs: applicationMs - sum(this.#pids().map(mainThreadCpuMs)),
      postgresMs: this.#postgres ? familyCpuMs(this.#postgres.server.pid) : 0,
      serverMs: this.#server ? cpuMs(this.#server.pid) : 0,
    };
  }

  async stop(): Promise<void> {
    await this.#stopApplications();
    this.#pinger?.close();
    await Promise.all([this.#proxy?.stop(), this.#server?.stop(), this.#postgres?.stop()]);
  }

  #pids(): number[] {
    return this.#applications.map(({ child }) => child.pid as number);
  }

  async #stopApplications(): Promise<void> {
    for (const load of this.#loads) load.close();
    await Promise.all(this.#applications.map(({ child }) => stopChild(child)));
  }
}
