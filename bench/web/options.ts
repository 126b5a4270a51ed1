/** Options and help of `npm run bench -- web`. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { list, type OptionChecks, type Parsed, resolved, userPath } from '../options.js';
import { FLOOR, REFERENCE, type RowName, rowNames, rows } from './rows.js';

export interface WebBenchOptions {
  readonly rows: readonly RowName[];
  /** Other checkouts, whose builds also run each row of Nuthatch. */
  readonly also: readonly string[];
  /** The program that replaces Valkey, if any. */
  readonly server: string | undefined;
  readonly processes: number;
  readonly connections: number;
  readonly keys: number;
  /** The file whose keys replace the Zipf distribution, if any. */
  readonly trace: string | undefined;
  readonly readsOnly: boolean;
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

  npm ci --prefix bench/rivals                 installs bentocache, which is skipped otherwise
  npm run bench -- web --quick --rows near     takes about a minute
  npm run bench -- web --save web              takes about 11 minutes, and saves the results

A node:http server has one core, and the cache server and the load generator share the other. Each request reads three
values of 1 KB with Promise.all, and one request in 50 first invalidates a key. The rows are measured one after another.
In each round, a row alternates every 100 ms with the rows that it is compared with, ${FLOOR} and ${REFERENCE}.

Rows
${rowNames.map((name) => `  ${name.padEnd(18)} ${rows[name].label.replaceAll('`', '')}`).join('\n')}

Options
  --rows A,B         The rows to measure (default: all). ${FLOOR} and ${REFERENCE} always run as well.
  --also CHECKOUT    Also run each row of Nuthatch with the library and the node of another checkout, which must be built.
  --processes N      The number of application processes, which share their core (default: 1).
  --trace FILE       Read the keys of a trace in its order. For the format, see: npm run bench -- misses --help
  --keys N           The number of keys without a trace, which have a Zipf distribution (default: 10000).
  --reads-only       Invalidate nothing.
  --connections N    The number of HTTP connections (default: 50).
  --quick            Run 3 rounds of 1.5 s, after a warm-up of 100000 requests.
  --rounds N         The number of rounds (default: 5).
  --seconds S        The measured time of each turn (default: 5).
  --warm-up N        The number of requests before a row's first round (default: 250000). With fewer, the
                     compiler has not yet optimized code that runs rarely, such as that of deletes.
  --profile DIR      After its rounds, run each row of --rows once more under the CPU profiler of V8. Write the
                     profile of the application to DIR, and print its top functions.
  --server PROGRAM   Use this redis-server or valkey-server (default: valkey-server, or else the one of conda-forge).
  --cores APP,OTHER  The cores to use (default: 0,1).
  --save NAME        Save the results in bench/results, and update docs/benchmarks/client.md. There is one table for the
                     default setup, one for several processes, and one for a trace.`;

export function parseOptions(given: string[]): Parsed<WebBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): WebBenchOptions {
  const [applicationCore, otherCore] = checks.cores(values.cores);
  const processes = checks.integer('processes', values.processes ?? '1', 1);
  const also = (values.also ?? []).map(userPath);
  for (const checkout of also.filter((one) => !existsSync(join(one, 'dist/commonjs/client.js'))))
    checks.problems.push(`--also must name a checkout that has been built, but is "${checkout}".`);
  if (
    values.save !== undefined &&
    (values['reads-only'] || also.length > 0 || (values.trace && processes > 1))
  )
    checks.problems.push(
      'The docs have no table for --reads-only, --also, or --trace with --processes. Omit --save.',
    );
  return {
    rows: checks.some('rows', list(values.rows ?? rowNames.join(',')), rowNames),
    also,
    server: values.server,
    processes,
    connections: checks.integer('connections', values.connections ?? '50', processes),
    keys: checks.integer('keys', values.keys ?? '10000', 1),
    trace: values.trace && userPath(values.trace),
    readsOnly: values['reads-only'] ?? false,
    rounds: checks.integer('rounds', values.rounds ?? (values.quick ? '3' : '5'), 1),
    seconds: checks.number('seconds', values.seconds ?? (values.quick ? '1.5' : '5'), 0.1),
    warmUpRequests: checks.integer('warm-up', values['warm-up'] ?? (values.quick ? '100000' : '250000'), 0),
    applicationCore,
    otherCore,
    profile: values.profile && userPath(values.profile),
    save: values.save,
  };
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean' } as const;
  return parseArgs({
    args: given,
    options: {
      help: { ...flag, short: 'h' },
      rows: text,
      also: { ...text, multiple: true },
      processes: text,
      trace: text,
      keys: text,
      'reads-only': flag,
      connections: text,
      quick: flag,
      rounds: text,
      seconds: text,
      'warm-up': text,
      profile: text,
      server: text,
      cores: text,
      save: text,
    },
  }).values;
}
