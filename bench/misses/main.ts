/** `npm run bench -- misses TRACES`: how many reads of a trace miss, under both policies and on other servers. */
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { type Contender, findContender } from '../node/servers.js';
import { list, type OptionChecks, type Parsed, resolved, userPath } from '../options.js';
import { describeMachine, type TableName, writeResults, writeTable } from '../results.js';
import { replayOnServers, type ServerCase, serversTable, setups } from './on-servers.js';
import {
  changesOf,
  changeText,
  estimatesTable,
  policiesTable,
  replayOnStores,
  type StoreCase,
} from './on-store.js';
import { missesPlot } from './plot.js';
import { findTraces, readTrace, TraceError } from './traces.js';

const parts = ['store', 'servers'] as const;
const rivals = ['newest-redis', 'newest-valkey', 'memcached'] as const;
const savedPlot = fileURLToPath(new URL('../../../docs/images/misses.svg', import.meta.url));

export interface MissesBenchOptions {
  readonly directory: string;
  readonly only: readonly (typeof parts)[number][];
  /** It is undefined if the user has not chosen any. */
  readonly traces: readonly string[] | undefined;
  readonly rate: number;
  readonly plot: string;
  readonly save: string | undefined;
}

export const help = `npm run bench -- misses TRACES: replays traces, and counts the reads that miss

TRACES is a directory of files NAME.csv or NAME.csv.gz, with one line "key,size" for each read. A miss stores the key.

Parts
  store     Replays every trace on the store of a node, at four sizes and under both policies. It also checks the miss
            ratios that the store estimates.
  servers   Replays traces against Nuthatch, the newest Redis and Valkey with LRU and LFU, and memcached. If the directory
            has any of ${Object.keys(setups).join(', ')}, only these are used by default.

Options
  --only A,B     The parts to run (default: both).
  --traces A,B   The names of the traces to replay.
  --rate N       The requests per second for each server (default: 5000).
  --plot FILE    Where to write the plot of the servers (default: misses.svg).
  --save NAME    Save the results in bench/results, and update the tables and the plot of docs/benchmarks/eviction.md.`;

export function parseOptions(given: string[]): Parsed<MissesBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  const { values, positionals } = parseArgs({
    args: given,
    allowPositionals: true,
    options: {
      help: { type: 'boolean', short: 'h' },
      only: text,
      traces: text,
      rate: text,
      plot: text,
      save: text,
    },
  });
  return { ...values, positionals };
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): MissesBenchOptions {
  // npm runs a script in the root of the checkout, and passes on where the user was.
  const directory = userPath(values.positionals[0] ?? '');
  const names =
    existsSync(directory) && statSync(directory).isDirectory() ? [...findTraces(directory).keys()] : [];
  if (values.positionals.length !== 1) checks.problems.push('Pass one directory that contains the traces.');
  else if (names.length === 0)
    checks.problems.push(`${directory} is not a directory with .csv or .csv.gz files.`);
  return {
    directory,
    only: checks.some('only', list(values.only ?? parts.join(',')), parts),
    traces: values.traces === undefined ? undefined : checks.some('traces', list(values.traces), names),
    rate: checks.number('rate', values.rate ?? '5000', 1),
    plot:
      values.save === undefined || values.plot !== undefined
        ? userPath(values.plot ?? 'misses.svg')
        : savedPlot,
    save: values.save,
  };
}

export function run(options: MissesBenchOptions): Promise<number> {
  return replay(options).catch((error: unknown) => {
    if (!(error instanceof TraceError)) throw error;
    console.error(error.message);
    return 2;
  });
}

async function replay(options: MissesBenchOptions): Promise<number> {
  const machine = describeMachine();
  const paths = findTraces(options.directory);
  const names = options.traces ?? [...paths.keys()];
  const read = (name: string) => readTrace(name, paths.get(name) as string);
  const tables = new Map<TableName, string>();
  const store: StoreCase[] = [];
  const servers: ServerCase[] = [];
  if (options.only.includes('store')) {
    for (const name of names) {
      store.push(...replayOnStores(read(name)));
      console.log(`${name}: ${changesOf(store, name).map(changeText).join(', ')}`);
    }
    tables.set('misses:policies', policiesTable(store)).set('misses:estimates', estimatesTable(store));
  }
  if (options.only.includes('servers')) {
    const usual = options.traces === undefined ? Object.keys(setups).filter((name) => paths.has(name)) : [];
    const contenders = findContenders();
    for (const name of usual.length > 0 ? usual : names) {
      console.log(`Replaying ${name} against the servers.`);
      servers.push(...(await replayOnServers(read(name), contenders, options.rate)));
    }
    tables.set('misses:servers', serversTable(servers));
  }
  for (const table of tables.values()) console.log(`\n${table}`);
  if (servers.some(({ family }) => family === 'redis')) {
    writeFileSync(options.plot, missesPlot(servers));
    console.log(`\nThe plot is in ${options.plot}.`);
  }
  if (options.save === undefined) return 0;
  writeResults(options.save, { machine, options, store, servers });
  for (const [name, table] of tables) writeTable(name, table);
  return 0;
}

function findContenders(): Contender[] {
  return (['nuthatch', ...rivals] as const).flatMap((name) => {
    const found = findContender(name);
    if (typeof found === 'string') console.log(found);
    return typeof found === 'string' ? [] : found;
  });
}
