/**
 * `npm run bench -- postgres`: how fast `nuthatch/postgres` invalidates, and what it costs.
 *
 * Each cache server has its own PostgreSQL, so that a reader never decodes the writes of the other one's turn. Except in the
 * parts `catalog` and `reads`, no process is pinned to a core, because a change passes through all of them.
 */
import { parseArgs } from 'node:util';
import { missingPostgres, postgresPrograms } from '#test/harness/postgres.js';
import { findRivals, thisBuild } from '../node/servers.js';
import { list, type OptionChecks, type Parsed, resolved, userPath } from '../options.js';
import {
  describeMachine,
  markdownTable,
  type TableName,
  tablePages,
  writeResults,
  writeTable,
} from '../results.js';
import { measureCatalog } from './catalog.js';
import { measureBulk, measureLargeTransaction, measureSingleRows } from './changes.js';
import { Deployment } from './deployment.js';
import { measureIdle } from './idle.js';
import { measureReads } from './reads.js';
import type { Table } from './rounds.js';
import { measureTenants } from './tenants.js';
import { measureTracking } from './tracking.js';
import { measureWarmth } from './warmth.js';

/** `reads` comes last, because it pins the cache servers. */
const parts = {
  catalog: measureCatalog,
  tenants: measureTenants,
  idle: measureIdle,
  single: measureSingleRows,
  bulk: measureBulk,
  large: measureLargeTransaction,
  warmth: measureWarmth,
  tracking: measureTracking,
  reads: measureReads,
};
type Part = keyof typeof parts;
const partNames = Object.keys(parts) as Part[];

export interface PostgresBenchOptions {
  readonly only: readonly Part[];
  readonly rounds: number;
  readonly valkey: string | undefined;
  /** The directories of the versions of PostgreSQL that the part `catalog` measures. */
  readonly programs: readonly string[];
  readonly save: string | undefined;
}

export const help = `npm run bench -- postgres: measures nuthatch/postgres on a Nuthatch node and on the newest Valkey

The benchmark takes about 7 minutes, and needs PostgreSQL 15 or newer. POSTGRES_PROGRAMS can name the directory of its
programs. The parts are:
  catalog   the duration of the query with which the reader checks the catalog
  tenants   the cost of the start and of one altered table, with many tables and processes, on the Nuthatch node
  idle      the cost of three idle processes
  single    the latency and the CPU time at 1,000 single-row commits per second
  bulk      the rows per second and the CPU time with 1,000 rows per commit
  large     the time and the memory for a transaction of a million rows
  warmth    the time of a takeover, and what stays cached after it, after a deployment, and after a change
  tracking  the CPU time of hits, misses and other queries with a tracked pool, on the Nuthatch node
  reads     the CPU time of hits and misses, compared with plain reads

Options
  --only PARTS           Run only these parts, such as single,bulk.
  --rounds N             The number of rounds (default: 3).
  --quick                Run one round. The results are only rough.
  --valkey PATH          The valkey-server to use, or none (default: the newest from conda-forge).
  --other-postgres DIR   The programs of another version of PostgreSQL, which the part catalog measures too.
  --save NAME            Save the results in bench/results, and update the tables in docs/benchmarks/postgres.md.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<PostgresBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  return parseArgs({
    args: given,
    options: {
      help: { type: 'boolean', short: 'h' },
      quick: { type: 'boolean' },
      only: text,
      rounds: text,
      valkey: text,
      'other-postgres': text,
      save: text,
    },
  }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): PostgresBenchOptions {
  if (missingPostgres) checks.problems.push(missingPostgres);
  const other = values['other-postgres'];
  return {
    only: values.only === undefined ? partNames : checks.some('only', list(values.only), partNames),
    rounds: checks.integer('rounds', values.rounds ?? (values.quick ? '1' : '3'), 1),
    valkey: values.valkey,
    programs: [postgresPrograms ?? '', ...(other === undefined ? [] : [userPath(other)])],
    save: values.save,
  };
}

export async function run(options: PostgresBenchOptions): Promise<number> {
  const machine = describeMachine();
  const deployments: Deployment[] = [];
  const tables: Partial<Record<Part, Table>> = {};
  try {
    for (const contender of [thisBuild(), ...findRivals({ redis: 'none', valkey: options.valkey })])
      deployments.push(await Deployment.start(contender));
    for (const part of partNames.filter((name) => options.only.includes(name))) {
      const table = await parts[part](deployments, options);
      await Promise.all(deployments.map((deployment) => deployment.endProcesses()));
      console.log(`\n${part}\n\n${markdownTable(table.head, table.rows)}`);
      tables[part] = table;
    }
  } finally {
    await Promise.all(deployments.map((deployment) => deployment.stop()));
  }
  if (options.save === undefined) return 0;
  writeResults(options.save, { machine, options, tables });
  for (const [part, { head, rows }] of Object.entries(tables)) {
    const name = `postgres:${part}`;
    if (name in tablePages) writeTable(name as TableName, markdownTable(head, rows));
  }
  return 0;
}
