/**
 * The processes of one row: its application processes, its own cache server, and the connections of the load generator.
 *
 *   application core    the application whose turn it is
 *   other core          the load generator, the cache servers, and the applications that wait for their turn
 *
 * Waiting applications keep running, because a stopped process would lose its read leases. Their heartbeats and garbage
 * collections run on the other core, and each turn reports how much of it they took.
 */
import type { Profiler } from 'node:inspector';
import { join } from 'node:path';
import { type Contender, type RunningServer, startServer } from '../node/servers.js';
import { cpuMs } from '../proc.js';
import { pin, type RunningScript, startScript, temporaryDirectory } from '../processes.js';
import { sum } from '../statistics.js';
import type { ApplicationSetup, Question } from './application-process.js';
import { Database } from './database.js';
import { HttpLoad } from './http-load.js';
import type { WebBenchOptions } from './options.js';
import type { RowName } from './rows.js';
import { during, type Keys, type Requests, sweep, traffic } from './workload.js';

export interface Plan {
  /** The name of the row, followed by `@CHECKOUT` if it uses another build. */
  readonly name: string;
  readonly row: RowName;
  readonly checkout: string;
  readonly server: Contender | undefined;
}

/** The results of one turn. CPU times are per request, and shares are relative to one core. */
export interface Turn {
  readonly requests: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly loads: number;
  readonly staleReads: number;
  readonly applicationUs: number;
  readonly serverUs: number;
  readonly applicationShare: number;
  readonly serverShare: number;
  readonly generatorShare: number;
  readonly waitingRowsShare: number;
}

const MAX_MEMORY_BYTES = 512 * 1024 ** 2;

export class Deployment {
  readonly plan: Plan;
  readonly #options: WebBenchOptions;
  readonly #keys: Keys;
  readonly #requests: Requests;
  readonly #server: RunningServer | undefined;
  readonly #applications: readonly RunningScript[];
  readonly #load: HttpLoad;

  static async start(plan: Plan, keys: Keys, options: WebBenchOptions): Promise<Deployment> {
    const databasePath = join(temporaryDirectory(), 'versions');
    const database = Database.create(databasePath, keys.count);
    const server =
      plan.server &&
      (await startServer(plan.server, { core: options.otherCore, maxMemoryBytes: MAX_MEMORY_BYTES }));
    const { row, checkout } = plan;
    const setup: ApplicationSetup = { row, checkout, port: server?.port ?? 0, databasePath };
    const script = new URL('application-process.js', import.meta.url);
    const applications = await Promise.all(
      Array.from({ length: options.processes }, () => startScript(script, setup)),
    );
    const load = await HttpLoad.open(await ask<number>(applications, 'port'), options.connections, database);
    return new Deployment(plan, keys, options, { server, applications, load });
  }

  private constructor(
    plan: Plan,
    keys: Keys,
    options: WebBenchOptions,
    parts: { server: RunningServer | undefined; applications: RunningScript[]; load: HttpLoad },
  ) {
    this.plan = plan;
    this.#keys = keys;
    this.#options = options;
    this.#requests = traffic(keys, !options.readsOnly);
    this.#server = parts.server;
    this.#applications = parts.applications;
    this.#load = parts.load;
  }

  /** Fills the caches, and lets the JIT compiler optimize the application and the server. */
  warmUp(): Promise<unknown> {
    return this.#inTurn(() => this.#load.run(during(this.#options.warmUpSeconds, this.#requests)));
  }

  /** `waiting` are the other rows. */
  measure(waiting: readonly Deployment[]): Promise<Turn> {
    return this.#inTurn(async () => {
      const before = await this.#counters(waiting);
      const { latencies, staleReads } = await this.#load.run(during(this.#options.seconds, this.#requests));
      const after = await this.#counters(waiting);
      const change = (name: keyof typeof before): number => after[name] - before[name];
      const requests = latencies.count;
      return {
        requests,
        perSecond: (1000 * requests) / change('timeMs'),
        p50Ms: latencies.percentile(0.5) / 1000,
        p99Ms: latencies.percentile(0.99) / 1000,
        loads: change('loads'),
        staleReads,
        applicationUs: (1000 * change('applicationMs')) / requests,
        serverUs: (1000 * change('serverMs')) / requests,
        applicationShare: change('applicationMs') / change('timeMs'),
        serverShare: change('serverMs') / change('timeMs'),
        generatorShare: change('generatorMs') / change('timeMs'),
        waitingRowsShare: change('waitingMs') / change('timeMs'),
      };
    });
  }

  /** Runs a turn under the profiler, and returns the profile of the first application process. */
  profile(seconds: number): Promise<{ profile: Profiler.Profile; requests: number }> {
    return this.#inTurn(async () => {
      const first = this.#applications.slice(0, 1);
      await ask(first, 'start profile');
      const { latencies } = await this.#load.run(during(seconds, this.#requests));
      const [profile] = await ask<Profiler.Profile>(first, 'stop profile');
      return { profile, requests: latencies.count };
    });
  }

  close(): void {
    this.#load.close();
  }

  /**
   * While a row waits, its local values expire and its hot keys cool down, which would not happen under steady traffic.
   * A turn therefore begins with a read of every key, and with traffic that is not measured.
   */
  async #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const { applicationCore, otherCore, leadInSeconds } = this.#options;
    for (const pid of this.#applicationPids()) pin(pid, applicationCore);
    await this.#load.run(sweep(this.#keys));
    await this.#load.run(during(leadInSeconds, this.#requests));
    const result = await work();
    for (const pid of this.#applicationPids()) pin(pid, otherCore);
    return result;
  }

  async #counters(waiting: readonly Deployment[]) {
    return {
      loads: sum(await ask<number>(this.#applications, 'loads')),
      waitingMs: sum(waiting.map((other) => other.#applicationMs() + other.#serverMs())),
      applicationMs: this.#applicationMs(),
      serverMs: this.#serverMs(),
      generatorMs: cpuMs(process.pid),
      timeMs: performance.now(),
    };
  }

  #applicationPids(): number[] {
    return this.#applications.map(({ child }) => child.pid as number);
  }

  #applicationMs(): number {
    return sum(this.#applicationPids().map(cpuMs));
  }

  #serverMs(): number {
    return this.#server === undefined ? 0 : cpuMs(this.#server.pid);
  }
}

function ask<Answer>(applications: readonly RunningScript[], question: Question): Promise<Answer[]> {
  return Promise.all(applications.map((application) => application.ask(question) as Promise<Answer>));
}
