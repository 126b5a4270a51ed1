/** The processes of one row: its application processes, its own cache server, and the load generator's connections. */
import { join } from 'node:path';
import { type Contender, startServer } from '../node/servers.js';
import { cpuMs } from '../proc.js';
import { pin, startScript, stopChild, temporaryDirectory } from '../processes.js';
import { sum } from '../statistics.js';
import type { ApplicationSetup, Question } from './application-process.js';
import { Database } from './database.js';
import { HttpLoad } from './http-load.js';
import type { WebBenchOptions } from './options.js';
import type { RowName } from './rows.js';
import { type Keys, type Requests, traffic } from './workload.js';

export interface Plan {
  /** The name of the row, followed by `@CHECKOUT` if it uses another build. */
  readonly name: string;
  readonly row: RowName;
  readonly checkout: string;
  readonly server: Contender | undefined;
}

export interface Deployment extends Pick<Plan, 'name' | 'row'> {
  readonly keys: Keys;
  /** The endless requests of this row. Each turn continues where the last one stopped. */
  readonly requests: Requests;
  readonly load: HttpLoad;
  /** Returns the answer of each application process. */
  ask<Answer>(question: Question): Promise<Answer[]>;
  /** Returns the CPU time so far. */
  cpu(): { readonly applicationMs: number; readonly serverMs: number };
  stop(): Promise<void>;
}

const MAX_MEMORY_BYTES = 512 * 1024 ** 2;

export async function deploy(plan: Plan, keys: Keys, options: WebBenchOptions): Promise<Deployment> {
  const { name, row, checkout } = plan;
  const { processes } = options;
  const databasePath = join(temporaryDirectory(), 'versions');
  const database = Database.create(databasePath, keys.count);
  const server =
    plan.server &&
    (await startServer(plan.server, { core: options.otherCore, maxMemoryBytes: MAX_MEMORY_BYTES }));
  const setup: ApplicationSetup = { row, checkout, processes, port: server?.port ?? 0, databasePath };
  const script = new URL('application-process.js', import.meta.url);
  const applications = await Promise.all(Array.from({ length: processes }, () => startScript(script, setup)));
  const pids = applications.map(({ child }) => child.pid as number);
  for (const pid of pids) pin(pid, options.applicationCore);
  const ask = <Answer>(question: Question): Promise<Answer[]> =>
    Promise.all(applications.map((application) => application.ask(question) as Promise<Answer>));
  const load = await HttpLoad.open(await ask<number>('port'), options.connections, database);
  return {
    name,
    row,
    keys,
    requests: traffic(keys, !options.readsOnly),
    load,
    ask,
    cpu: () => ({ applicationMs: sum(pids.map(cpuMs)), serverMs: server ? cpuMs(server.pid) : 0 }),
    stop: async () => {
      load.close();
      await Promise.all(applications.map(({ child }) => stopChild(child)));
      await server?.stop();
    },
  };
}
