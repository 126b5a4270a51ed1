/** `npm run bench -- queries`: what cached queries cost, compared with a plain pool and with the caches of two ORMs. */
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { missingPostgres } from '#test/harness/postgres.js';
import { missingRelease } from '#test/harness/releases.js';
import { list, type OptionChecks, type Parsed, resolved, userPath } from '../options.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { measureHits, measureMisses } from './costs.js';
import { measureDistance } from './distance.js';
import { findVariants } from './side.js';
import { measureProcesses, measureWrites } from './writes.js';

const parts = {
  hits: measureHits,
  misses: measureMisses,
  writes: measureWrites,
  processes: measureProcesses,
  distance: measureDistance,
};
type Part = keyof typeof parts;
const partNames = Object.keys(parts) as Part[];

export interface QueriesOptions {
  readonly only: readonly Part[];
  /** Directories or commits, whose builds are measured too. */
  readonly baselines: readonly string[];
  /** The program that replaces the Nuthatch node, if any. */
  readonly server: string | undefined;
  /** Multiplies the numbers of rounds, including those of the warm-up. */
  readonly scale: number;
  readonly save: string | undefined;
}

export const help = `npm run bench -- queries: compares cached queries with a plain pool

The benchmark takes about 4 minutes, and needs PostgreSQL 15 or newer. It fails if a query returns wrong rows. The parts are:
  hits       the CPU time and the latency of hits, compared with the caches of TypeORM and Drizzle. Those need
             redis-server or --server, and: npm ci --prefix bench/rivals
  misses     the same for misses, statements that have turned themselves off, transactions, and a pool that is only tracked
  writes     what 5, 50 and 500 updates per second cost, and what they do to the reads of other rows
  processes  the latency and the highest rate of writes with fsync, while 4 and 30 processes read
  distance   the latency of requests when PostgreSQL and the cache are each 1 ms away

Options
  --only PARTS       Run only these parts, such as hits,writes.
  --baseline BUILD   Also measure the library and the node of another build: a commit, a checkout that has been built, or a
                     directory in which the package is installed. It can be repeated.
  --server PROGRAM   Use this redis-server or valkey-server for all caches, instead of a Nuthatch node and redis-server.
  --scale FACTOR     Multiply the numbers of rounds (default: 1).
  --quick            The same as --scale 0.2. The results are only rough.
  --save NAME        Save each part in bench/results, and update its table in docs/benchmarks.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<QueriesOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
  const options = {
    help: { ...flag, short: 'h' },
    only: text,
    baseline: { ...text, multiple: true },
    server: text,
    scale: text,
    quick: flag,
    save: text,
  } as const;
  return parseArgs({ args: given, options }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): QueriesOptions {
  if (missingPostgres) checks.problems.push(missingPostgres);
  const baselines = (values.baseline ?? []).map((build) => {
    if (existsSync(userPath(build))) return userPath(build);
    if (!/^[\da-f]{7,40}$/.test(build) || missingRelease(build))
      checks.problems.push(`--baseline must name a directory or the hash of a commit, but is "${build}".`);
    return build;
  });
  return {
    only: values.only === undefined ? partNames : checks.some('only', list(values.only), partNames),
    baselines,
    server: values.server?.includes('/') ? userPath(values.server) : values.server,
    scale: checks.number('scale', values.scale ?? (values.quick ? '0.2' : '1'), 0.01),
    save: values.save,
  };
}

export async function run(options: QueriesOptions): Promise<number> {
  const machine = describeMachine();
  const variants = await findVariants(options);
  for (const part of options.only) {
    const { head, rows } = await parts[part](variants, options);
    const table = markdownTable(head, rows);
    console.log(`\n${part}\n\n${table}\n`);
    if (options.save === undefined) continue;
    writeResults(`${options.save}-${part}`, { machine, options, head, rows });
    writeTable(`queries:${part}`, table);
  }
  return 0;
}
