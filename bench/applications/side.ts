/** Two processes of an application, with or without the cache, on servers of their own. */
import type { Profiler } from 'node:inspector';
import type { TcpProxy } from '#test/harness/tcp-proxy.js';
import { startDelayingProxy } from '../load/delaying-proxy.js';
import { sleep, stopChild } from '../processes.js';
import { DELAY_MS } from '../queries/distance.js';
import type { Variant } from '../queries/side.js';
import type { ApplicationProcess, CpuMs, Deployment } from './deployment.js';
import type { Judge } from './judge.js';
import { needlessReads } from './statements.js';
import type { Visit } from './traffic.js';
import type { Statement } from './wire.js';

/** The number of requests in flight while the application is saturated. */
const CLIENTS = 2;
/** The applications go on working after they have answered, for example on a search index. They are quiet below this CPU time. */
const QUIET = { windowMs: 300, cpuMs: 30, maxWindows: 100 };

/** Everything that a side has done during one uninterrupted stretch of time. */
export interface Measurement {
  readonly seconds: number;
  readonly cpuMs: CpuMs;
  readonly statements: readonly Statement[];
  /** The reads among them that a perfect cache would have saved. */
  readonly needless: ReadonlySet<Statement>;
  readonly latenciesMs: { readonly reads: number[]; readonly writes: number[] };
}

export class Side {
  readonly variant: Variant;
  readonly deployment: Deployment;
  readonly judge: Judge;
  #processes: ApplicationProcess[] = [];
  readonly #proxies: TcpProxy[] = [];
  /** All statements of the present processes. */
  #statements: Statement[] = [];
  #latenciesMs: Measurement['latenciesMs'] = { reads: [], writes: [] };

  constructor(variant: Variant, deployment: Deployment, judge: Judge) {
    this.variant = variant;
    this.deployment = deployment;
    this.judge = judge;
  }

  get ports(): number[] {
    return this.#processes.map(({ port }) => port);
  }

  /** Starts the processes, in place of any earlier ones. */
  async start(name: string, isDistant: boolean): Promise<void> {
    await this.stop();
    const { postgres, node } = this.deployment;
    const urlOf = async (url: string): Promise<string> => {
      if (!isDistant) return url;
      const proxy = await startDelayingProxy(Number(new URL(url).port), DELAY_MS);
      this.#proxies.push(proxy);
      return Object.assign(new URL(url), { port: proxy.port }).href;
    };
    const task = {
      build: this.variant.build,
      databaseUrl: await urlOf(postgres.url),
      cacheUrl: node && (await urlOf(`redis://127.0.0.1:${node.port}`)),
    };
    this.#processes = await Promise.all([0, 1].map(() => this.deployment.startApplication(name, task)));
    this.#statements = [];
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.splice(0).map(({ child }) => stopChild(child, 0)));
    await Promise.all(this.#proxies.splice(0).map((proxy) => proxy.stop()));
  }

  /** Returns a function that completes the measurement. It decodes the statements, so call it once no other side is being measured. */
  async measure(work: () => Promise<unknown>): Promise<() => Promise<Measurement>> {
    const latenciesMs = { reads: [], writes: [] };
    this.#latenciesMs = latenciesMs;
    const startNs = Number(process.hrtime.bigint());
    const cpuMs = await this.deployment.cpuDuring(this.#processes, work);
    const endNs = Number(process.hrtime.bigint());
    this.#latenciesMs = { reads: [], writes: [] };
    return async () => {
      const taken = await this.ask<Statement[]>('statements');
      this.#statements = this.#statements.concat(...taken).sort((a, b) => a.atNs - b.atNs);
      const statements = this.#statements.filter(({ atNs }) => atNs >= startNs && atNs < endNs);
      const ever = needlessReads(this.#statements);
      const needless = new Set(statements.filter((one) => ever.has(one)));
      return { seconds: (endNs - startNs) / 1e9, cpuMs, statements, needless, latenciesMs };
    };
  }

  async saturate(visits: readonly Visit[]): Promise<void> {
    await inLanes(visits, CLIENTS, (visit) => this.#send(visit));
  }

  /** Sends each request at its time, whether or not the earlier ones have been answered. */
  async pace(visits: readonly Visit[], pauseMs: number): Promise<void> {
    await Promise.all([
      ...visits.map((visit, at) => sleep(at * pauseMs).then(() => this.#send(visit))),
      sleep(visits.length * pauseMs),
    ]);
  }

  /** Returns the CPU profile of each process. */
  async profile(visits: readonly Visit[]): Promise<Profiler.Profile[]> {
    await this.ask('startProfile');
    await this.saturate(visits);
    return this.ask('stopProfile');
  }

  async becomeQuiet(): Promise<void> {
    for (let window = 0; window < QUIET.maxWindows; window++) {
      const { application } = await this.deployment.cpuDuring(this.#processes, () => sleep(QUIET.windowMs));
      if (application < QUIET.cpuMs) return;
    }
    throw new Error('The application stays busy without any requests.');
  }

  ask<Answer>(command: string): Promise<Answer[]> {
    return Promise.all(this.#processes.map((one) => one.ask(command) as Promise<Answer>));
  }

  async #send(visit: Visit): Promise<unknown> {
    const [port, startMs, { reads, writes }] = [
      this.ports[visit.process],
      performance.now(),
      this.#latenciesMs,
    ];
    if ('change' in visit) return writes.push(await this.judge.write(port, visit.change, visit));
    await this.judge.read(port, visit.page, visit);
    return reads.push(performance.now() - startMs);
  }
}

/** Works through the items in their order, with `lanes` of them in flight. */
export async function inLanes<T>(
  items: readonly T[],
  lanes: number,
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  const shared = items.values();
  const lane = async (): Promise<void> => {
    for (const item of shared) await work(item);
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}
