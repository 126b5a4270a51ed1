/** `npm run bench -- calls`: the CPU time of each way to use the library, compared with the same job done with node-redis. */
import { parseArgs } from 'node:util';
import { missingFramework } from '#test/harness/framework-project.js';
import { startNuthatch } from '../hotkey/clusters.js';
import { type Contender, findContender, startServer, thisBuild } from '../node/servers.js';
import { list, type Parsed, resolved } from '../options.js';
import { familyCpuMs } from '../proc.js';
import { pin, startScript } from '../processes.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';
import type { Cost, Setup, Turn } from './calling-process.js';
import { IDS, type WorkloadName, workloadNames, workloads } from './workloads.js';

interface Options {
  readonly only: readonly WorkloadName[];
  readonly rounds: number;
  readonly callers: number;
  readonly profile: string | undefined;
  readonly save: string | undefined;
}

interface Server {
  readonly pid: number;
  readonly port: number;
  stop(): Promise<unknown>;
}

const SERVER = { core: 0, maxMemoryBytes: 512 * 1024 ** 2 };
const CLIENT_CORE = 1;
const WARM_UP_MS = 4_000;
/** The default near cache keeps nothing during its first 2,000 reads, and the paths of misses and deletes have to be compiled too. */
const WARM_UP_READS = { least: 2_500, perId: 50 };
const TURN: Turn = { ms: 200, requests: 100 };
const SCRIPT = new URL('calling-process.js', import.meta.url);

export const help = `npm run bench -- calls: compares each way to use the library with the same job done with node-redis on Valkey

Callers read values with default options, without HTTP, and one request in 50 first invalidates its value. The CPU time includes the
server. The adapters need npm ci --prefix test/adapters/frameworks. All workloads together take about 5 minutes.

Options
  --only A,B      The workloads (default: all): ${workloadNames.join(', ')}.
  --rounds N      The number of turns of each library (default: 9).
  --callers N     The number of concurrent callers (default: 16).
  --profile DIR   Write a CPU profile of each process to this directory.
  --save NAME     Save the results in bench/results, and update the table in docs/benchmarks/client.md.`;

export function parseOptions(args: string[]): Parsed<Options> {
  const text = { type: 'string' } as const;
  const options = { only: text, rounds: text, callers: text, profile: text, save: text };
  return resolved(
    () => parseArgs({ args, options: { help: { type: 'boolean', short: 'h' }, ...options } }).values,
    ({ only, rounds = '9', callers = '16', profile, save }, checks) => ({
      only: checks.some('only', list(only ?? workloadNames.join()), workloadNames),
      rounds: checks.integer('rounds', rounds, 1),
      callers: checks.integer('callers', callers, 1),
      profile,
      save,
    }),
  );
}

export async function run(options: Options): Promise<number> {
  const valkey = findContender('valkey');
  if (typeof valkey === 'string') {
    console.error(valkey);
    return 1;
  }
  const machine = describeMachine();
  const cells: string[][] = [];
  for (const name of options.only) {
    const { label, framework } = workloads[name];
    const missing = framework !== undefined && missingFramework(framework);
    if (missing) console.error(missing);
    else {
      const [theirs, ...ours] = await measure(name, valkey, options);
      const ratios = ours.map((us) => ratioSpread(us, theirs).median.toFixed(2));
      cells.push([label, median(theirs).toFixed(0), ratios[0], ratios[1] ?? '']);
      console.error(cells.at(-1)?.join(', '));
    }
  }
  const table = markdownTable(['CPU time per request', 'node-redis, µs', 'on Nuthatch', 'on Valkey'], cells);
  console.log(table);
  if (options.save === undefined) return 0;
  writeResults(options.save, { machine, options, cells });
  writeTable('calls', table);
  return 0;
}

/** Returns the microseconds per request in each round, for node-redis, for Nuthatch on its own server, and for Nuthatch on Valkey. */
async function measure(name: WorkloadName, valkey: Contender, options: Options): Promise<number[][]> {
  const servers: Server[] = [await startServer(valkey, SERVER)];
  if (workloads[name].isCluster)
    servers.push(await startNuthatch().then((one) => ({ ...one, port: one.ports[0] })));
  else servers.push(await startServer(thisBuild(), SERVER), await startServer(valkey, SERVER));
  const sides = await Promise.all(servers.map((server, i) => startSide(name, server, i, options)));
  const requests = Math.max(WARM_UP_READS.least, WARM_UP_READS.perId * (workloads[name].ids ?? IDS));
  for (const [i, side] of sides.entries())
    await side.takeTurn({ ms: WARM_UP_MS, requests: i === 0 ? 0 : requests });
  const samples = sides.map((): number[] => []);
  for (let round = 0; round < options.rounds; round++)
    for (const [i, side] of sides.entries()) samples[i].push(await side.takeTurn(TURN));
  await Promise.all(sides.map((side) => side.stop()));
  return samples;
}

async function startSide(
  workload: WorkloadName,
  server: Server,
  index: number,
  { callers, profile }: Options,
) {
  const setup: Setup = { workload, url: `redis://127.0.0.1:${server.port}`, isByHand: index === 0, callers };
  const profiling = [
    '--cpu-prof',
    `--cpu-prof-dir=${profile}`,
    `--cpu-prof-name=${workload}-${index}.cpuprofile`,
  ];
  const { child, ask } = await startScript(SCRIPT, setup, undefined, profile === undefined ? [] : profiling);
  pin(child.pid as number, CLIENT_CORE);
  let before: Cost = { requests: 0, cpuUs: 0 };
  return {
    async takeTurn(turn: Turn): Promise<number> {
      const serverMs = familyCpuMs(server.pid);
      const after = (await ask(turn)) as Cost;
      const us = after.cpuUs - before.cpuUs + 1_000 * (familyCpuMs(server.pid) - serverMs);
      const requests = after.requests - before.requests;
      before = after;
      return us / requests;
    },
    async stop(): Promise<void> {
      // A process writes its profile only if it exits by itself.
      child.disconnect();
      await new Promise((resolve) => child.once('exit', resolve));
      await server.stop();
    },
  };
}
