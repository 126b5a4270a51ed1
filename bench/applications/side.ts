/** Two processes of a shop, either with or without the cache, and what has been measured on them. */
import type { Profiler } from 'node:inspector';
import { sleep } from '../processes.js';
import type { CpuMs, Deployment, ShopProcess } from './deployment.js';
import type { Judge } from './judge.js';
import type { Visit } from './traffic.js';
import type { Statement } from './wire.js';

/** The number of requests in flight. */
const CLIENTS = 2;
/** The shops go on working after they have answered, for example on a search index. They are quiet below this CPU time. */
const QUIET = { windowMs: 300, cpuMs: 30, maxWindows: 100 };

export class Side {
  readonly deployment: Deployment;
  readonly processes: readonly ShopProcess[];
  readonly judge: Judge;
  readonly statements = { warmUp: [] as Statement[], measured: [] as Statement[] };
  readonly rounds: CpuMs[] = [];
  readonly latenciesMs = { reads: [] as number[], writes: [] as number[] };
  /** How much PostgreSQL has written to its log during the measured rounds. */
  logBytes = 0;

  constructor(deployment: Deployment, processes: readonly ShopProcess[], judge: Judge) {
    this.deployment = deployment;
    this.processes = processes;
    this.judge = judge;
  }

  get ports(): number[] {
    return this.processes.map(({ port }) => port);
  }

  async warmUp(visits: readonly Visit[]): Promise<void> {
    await this.#send(visits, { reads: [], writes: [] });
    await this.becomeQuiet();
    this.statements.warmUp = this.statements.warmUp.concat(await this.#takeStatements());
  }

  async measureRound(visits: readonly Visit[]): Promise<void> {
    // The marks and checks during the other side's turn do not count.
    const meanwhile = (await this.#takeStatements()).filter((one) => !one.isOnOwnConnection);
    const work = (): Promise<void> => this.#send(visits, this.latenciesMs).then(() => this.becomeQuiet());
    const position = async (): Promise<number> =>
      Number(
        (await this.deployment.postgres.sql(`SELECT pg_current_wal_insert_lsn() - '0/0' AS bytes`))[0].bytes,
      );
    const start = await position();
    this.rounds.push(await this.deployment.cpuDuring(this.processes, work));
    this.logBytes += (await position()) - start;
    this.statements.measured.push(...meanwhile, ...(await this.#takeStatements()));
  }

  /** Returns the CPU profile of each process. */
  async profile(visits: readonly Visit[]): Promise<Profiler.Profile[]> {
    await this.ask('startProfile');
    await this.#send(visits, { reads: [], writes: [] });
    return this.ask('stopProfile');
  }

  async becomeQuiet(): Promise<void> {
    for (let window = 0; window < QUIET.maxWindows; window++)
      if (
        (await this.deployment.cpuDuring(this.processes, () => sleep(QUIET.windowMs))).application <
        QUIET.cpuMs
      )
        return;
    throw new Error('The shop stays busy without any requests.');
  }

  ask<Answer>(command: string): Promise<Answer[]> {
    return Promise.all(this.processes.map((one) => one.ask(command) as Promise<Answer>));
  }

  async #takeStatements(): Promise<Statement[]> {
    return (await this.ask<Statement[]>('statements')).flat();
  }

  async #send(visits: readonly Visit[], latenciesMs: Side['latenciesMs']): Promise<void> {
    await inLanes(visits, CLIENTS, async (visit) => {
      const [port, startMs] = [this.ports[visit.process], performance.now()];
      if ('change' in visit)
        return latenciesMs.writes.push(await this.judge.write(port, visit.change, visit));
      await this.judge.read(port, visit.page, visit);
      return latenciesMs.reads.push(performance.now() - startMs);
    });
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
