/** Options and help of `npm run bench -- web`. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { list, type OptionChecks, type Parsed, resolved, userPath } from '../options.js';
import { type TableName, tableContents, tableNames } from './plan.js';
import { REFERENCE, type RowName, rowNames, rows } from './rows.js';
import { type SituationName, situationNames, situations, type Workload } from './situations.js';

export interface WebBenchOptions {
  /** If this is empty, `rows` are measured in `situations` instead. */
  readonly tables: readonly TableName[];
  readonly rows: readonly RowName[];
  readonly situations: readonly SituationName[];
  /** The standard workload, which each situation changes. */
  readonly workload: Workload;
  /** Other checkouts, whose builds also run the rows of Nuthatch. */
  readonly baselines: readonly string[];
  /** The program that replaces Valkey, if any. */
  readonly server: string | undefined;
  readonly sets: number;
  readonly rounds: number;
  readonly seconds: number;
  readonly warmUpRequests: number;
  readonly applicationCore: number;
  readonly otherCore: number;
  /** The directory for CPU profiles, if any. */
  readonly profile: string | undefined;
  readonly save: string | undefined;
}

export const help = `npm run bench -- web: compares caches in a web server

  npm ci --prefix bench/rivals                                   installs bentocache, which is skipped otherwise
  npm run bench -- web --quick --rows default --situations lone  measures one row in one situation
  npm run bench -- web --quick --rows default --profile DIR      also profiles it
  npm run bench -- web --tables reach --save web                 updates the first table in the docs
  npm run bench -- web --tables production --node PROGRAM --save web    updates the second one, and the plot
  npm run bench -- web --tables risks --baseline CHECKOUT

A node:http server has one core, and the cache server and the load generator share the other. Each request reads three
values of 1 KB with Promise.all, and one request in 50 first invalidates a key. The rows take turns of up to 100 ms, and
are compared with ${REFERENCE}, which always runs. Each command begins by printing its expected duration.

The situations distant and paced have 16 connections and a proxy that adds 0.8 ms to each round trip to the cache server.
Their requests make the three reads one after another. The results include the round trip of a PING under that load.

Tables
  production         Four processes whose loaders query PostgreSQL, with each way to use Nuthatch. It needs --node.
  reach              Throughput, latency and CPU time at a distance and on loopback, with the stale reads of each
                     library. This is the default.
  risks              The situations in which a near cache could hurt. This table is only printed.

Rows
${rowNames.map((name) => `  ${name.padEnd(18)} ${rows[name].label.replaceAll('`', '')}`).join('\n')}

Situations
${situationNames.map((name) => `  ${name.padEnd(18)} ${situations[name].label}`).join('\n')}

What to measure
  --tables A,B       The tables to measure. Situations that they share are measured once.
  --rows A,B         Measure these rows instead of a table (default: all).
  --situations A,B   Measure these situations instead of a table (default: standard).
  --baseline DIR     Also run the rows of Nuthatch with the library and the node of another checkout, which must be
                     built. Among the tables, this affects only risks. It can be repeated, and --also is an alias.
  --profile DIR      At the end, run each row of --rows under the CPU profiler of V8. Write the profile of the
                     application to DIR, and print its top functions.
  --save NAME        Save each table in bench/results, and update it in docs/benchmarks/client.md.

The workload
  --trace FILE       Read the keys of a trace in its order. For the format, see: npm run bench -- misses --help
  --node PROGRAM     Run the application and the Nuthatch node with this Node.js.
  --processes N      The number of application processes, which share their core (default: 1).
  --connections N    The number of HTTP connections (default: 50).
  --keys N           The number of keys, which have a Zipf distribution (default: 10000).
  --distance MS      Add this to each round trip to the cache server (default: 0.8 in distant and paced, and otherwise none).
  --rate N           Send this many requests per second, and measure latency (default: 600 in paced, and otherwise full load).
  --postgres         Load from PostgreSQL, and count its CPU time. The rows none, followed and queries need this.
  --reads-only       Invalidate nothing.
  --server PROGRAM   Use this redis-server or valkey-server (default: valkey-server, or else the one of conda-forge).

How long to measure
  --sets N           How often each row is measured with new processes (default: 3). The situations production, large, uniform,
                     processes, distant and paced get two thirds as many sets, and the last two situations get one.
  --rounds N         The number of rounds of each set (default: 1).
  --seconds S        The measured time of each row in a round (default: 1.5).
  --warm-up N        The number of requests with which each application process compiles its code (default: 20000).
  --quick            Measure one set in 3 rounds of 1 s.
  --cores APP,OTHER  The cores to use (default: 0,1).`;

type Values = ReturnType<typeof parse>;

export function parseOptions(given: string[]): Parsed<WebBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function resolve(values: Values, checks: OptionChecks): WebBenchOptions {
  const [applicationCore, otherCore] = checks.cores(values.cores);
  const options = {
    tables: tablesOf(values, checks),
    rows: checks.some('rows', list(values.rows ?? rowNames.join(',')), rowNames),
    situations: checks.some('situations', list(values.situations ?? 'standard'), situationNames),
    workload: workloadOf(values, checks),
    baselines: [...(values.baseline ?? []), ...(values.also ?? [])].map(userPath),
    server: values.server,
    sets: checks.integer('sets', values.sets ?? (values.quick ? '1' : '3'), 1),
    rounds: checks.integer('rounds', values.rounds ?? (values.quick ? '3' : '1'), 1),
    seconds: checks.number('seconds', values.seconds ?? (values.quick ? '1' : '1.5'), 0.1),
    warmUpRequests: checks.integer('warm-up', values['warm-up'] ?? '20000', 0),
    applicationCore,
    otherCore,
    profile: values.profile && userPath(values.profile),
    save: values.save,
  };
  for (const checkout of options.baselines.filter((one) => !existsSync(join(one, 'dist/commonjs/client.js'))))
    checks.problems.push(`--baseline must name a checkout that has been built, but is "${checkout}".`);
  for (const name of [
    ...options.situations,
    ...options.tables.flatMap((one) => tableContents[one].situations),
  ]) {
    const { needs } = situations[name];
    if (needs && !values[needs]) checks.problems.push(`The situation "${name}" needs the option --${needs}.`);
  }
  const changes = ['processes', 'connections', 'keys', 'distance', 'rate', 'postgres', 'reads-only'] as const;
  const isChanged = changes.some((name) => values[name] !== undefined);
  if (values.save !== undefined && (isChanged || options.tables.every((table) => table === 'risks')))
    checks.problems.push('--save needs a table other than risks, and the standard workload.');
  return options;
}

/** Without `--tables`, any option that chooses rows or changes the workload replaces the default table. */
function tablesOf(values: Values, checks: OptionChecks): TableName[] {
  const { tables, rows, situations, profile } = values;
  const choice = rows ?? situations ?? profile;
  if (tables === undefined) {
    const { processes, distance, rate, trace, node, baseline, also } = values;
    return (choice ?? processes ?? distance ?? rate ?? trace ?? node ?? baseline ?? also) === undefined
      ? ['reach']
      : [];
  }
  if (choice !== undefined)
    checks.problems.push('--tables cannot be combined with --rows, --situations or --profile.');
  return checks.some('tables', list(tables), tableNames);
}

function workloadOf(values: Values, checks: OptionChecks): Workload {
  const processes = checks.integer('processes', values.processes ?? '1', 1);
  const node = values.node?.includes('/') ? userPath(values.node) : values.node;
  if (node !== undefined && (node === '' || spawnSync(node, ['--version']).status !== 0))
    checks.problems.push(`--node must name a Node.js executable, but is "${node}".`);
  return {
    processes,
    connections: checks.integer('connections', values.connections ?? '50', processes),
    keys: checks.integer('keys', values.keys ?? '10000', 1),
    isUniform: false,
    trace: values.trace && userPath(values.trace),
    valueKb: 1,
    hasPostgres: values.postgres ?? false,
    deleteEvery: values['reads-only'] ? 0 : 50,
    isSequential: false,
    distanceMs: checks.number('distance', values.distance ?? '0', 0),
    perSecond: values.rate === undefined ? undefined : checks.number('rate', values.rate, 10),
    node,
  };
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean' } as const;
  return parseArgs({
    args: given,
    options: {
      help: { ...flag, short: 'h' },
      tables: text,
      rows: text,
      situations: text,
      baseline: { ...text, multiple: true },
      also: { ...text, multiple: true },
      profile: text,
      save: text,
      trace: text,
      node: text,
      processes: text,
      connections: text,
      keys: text,
      distance: text,
      rate: text,
      postgres: flag,
      'reads-only': flag,
      server: text,
      sets: text,
      rounds: text,
      seconds: text,
      'warm-up': text,
      quick: flag,
      cores: text,
    },
  }).values;
}
