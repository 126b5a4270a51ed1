/** `npm run bench -- cluster`: what replication, fan-out, transactions and an idle cluster cost, as ratios to the newest Valkey. */
import { parseArgs } from 'node:util';
import { type Contender, findProgram, findRivals, thisBuild } from '../node/servers.js';
import { list, type Parsed, resolved, userPath } from '../options.js';
import { pin } from '../processes.js';
import { LOAD_CORE, type Servers, startServers } from '../replication/servers.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';
import { idleCpu } from './idle.js';
import { type WorkloadName, workloads } from './workloads.js';

type RowName = WorkloadName | 'idle';
const rowNames = [...Object.keys(workloads), 'idle'] as RowName[];

const WARM_UP_ROUNDS = 4;

interface Options {
  readonly only: readonly RowName[];
  readonly rounds: number;
  readonly build: string | undefined;
  readonly save: string | undefined;
}

export const help = `npm run bench -- cluster: what replication, fan-out, transactions and an idle cluster cost, beside the newest Valkey

The contenders take turns, after rounds that warm them up. CPU time is that of all servers that hold data.

Options
  --only A,B     The rows to measure (default: ${rowNames.join()}).
  --rounds N     The number of rounds (default: 5).
  --build PATH   The bin/nuthatch.mjs of another build, which is measured too.
  --save NAME    Save the results in bench/results, and update the table in docs/benchmarks/server.md.`;

export function parseOptions(args: string[]): Parsed<Options> {
  const text = { type: 'string' } as const;
  const options = {
    help: { type: 'boolean', short: 'h' },
    only: text,
    rounds: text,
    build: text,
    save: text,
  } as const;
  return resolved(
    () => parseArgs({ args, options }).values,
    (values, checks) => ({
      only: checks.some('only', list(values.only ?? rowNames.join()), rowNames),
      rounds: checks.integer('rounds', values.rounds ?? '5', 1),
      build: values.build && userPath(values.build),
      save: values.save,
    }),
  );
}

export async function run(options: Options): Promise<number> {
  const other = options.build === undefined ? [] : [findProgram(options.build, 'other build', [])];
  const contenders = [thisBuild(), ...other, findRivals({ redis: 'none' })[0] ?? 'Valkey is missing.'].map(
    (one): Contender => {
      if (typeof one === 'string') throw new Error(one);
      return one;
    },
  );
  const machine = describeMachine();
  const rows: { title: string; rounds: number[][] }[] = [];
  if (options.only.includes('idle'))
    rows.push({
      title: 'Six idle nodes, ms of CPU time a second',
      rounds: await idleCpu(contenders, options.rounds),
    });
  const names = options.only.filter((name) => name !== 'idle');
  const servers: Servers[] = [];
  try {
    if (names.length > 0) for (const contender of contenders) servers.push(await startServers(contender));
    pin(process.pid, LOAD_CORE);
    for (const name of names) {
      const { title, measure } = workloads[name];
      const rounds = servers.map((): number[] => []);
      for (let round = -WARM_UP_ROUNDS; round < options.rounds; round++)
        for (const [i, one] of servers.entries()) rounds[i].push(await measure(one, !contenders[i].ours));
      rows.push({ title, rounds: rounds.map((all) => all.slice(WARM_UP_ROUNDS)) });
    }
  } finally {
    for (const one of servers) await one.stop();
  }
  const table = markdownTable(
    ['', ...contenders.map(({ name }) => name), 'ratio'],
    rows.map(({ title, rounds }) => [
      title,
      ...rounds.map((all) => median(all).toFixed(1)),
      rounds
        .slice(0, -1)
        .map((ours) => ratioSpread(ours, rounds[rounds.length - 1]).median.toFixed(2))
        .join('; '),
    ]),
  );
  console.log(`\n${table}\n`);
  if (options.save === undefined) return 0;
  const medians = rows.map(({ title, rounds }) => ({ title, medians: rounds.map(median) }));
  writeResults(options.save, {
    machine,
    options,
    contenders: contenders.map(({ name }) => name),
    rows: medians,
  });
  writeTable('cluster', table);
  return 0;
}
