/** `npm run bench -- applications`: what cached queries do for two shops from npm. */
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { missingPostgres } from '#test/harness/postgres.js';
import { list, type OptionChecks, type Parsed, resolved, userPath } from '../options.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { measureShop, SHOPS, type ShopName, type ShopResult } from './shop.js';

const shopNames = Object.keys(SHOPS) as ShopName[];
const MAX_PRINTED_FINDINGS = 10;

export interface ApplicationsOptions {
  readonly shops: readonly ShopName[];
  /** Multiplies the numbers of rounds. */
  readonly scale: number;
  readonly migrate: boolean;
  readonly details: string | undefined;
  readonly save: string | undefined;
}

export const help = `npm run bench -- applications: measures cached queries in Vendure and Medusa

The benchmark takes about 10 minutes, and needs PostgreSQL 15 or newer. The first run takes a few minutes more, because
it installs the shops (900 MB) and seeds them. The benchmark fails if an answer is wrong.

Options
  --only SHOPS     Measure only these shops: ${shopNames.join(', ')}.
  --scale FACTOR   Multiply the numbers of rounds (default: 1).
  --quick          The same as --scale 0.2. The cache stays colder, and the results are only rough.
  --migrate        Run the SQL of followed.advise() after the warm-up, and warm up again.
  --details DIR    Write the statements, the stats() and CPU profiles of the shops to this directory.
  --save NAME      Save the results in bench/results, and update the table in docs/benchmarks.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<ApplicationsOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
  const options = {
    help: { ...flag, short: 'h' },
    only: text,
    scale: text,
    quick: flag,
    migrate: flag,
    details: text,
    save: text,
  };
  return parseArgs({ args: given, options }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): ApplicationsOptions {
  if (missingPostgres) checks.problems.push(missingPostgres);
  const { only, details, save } = values;
  if (values.migrate && save !== undefined)
    checks.problems.push(
      '--migrate cannot be combined with --save, because the saved table is for unchanged schemas.',
    );
  return {
    shops: only === undefined ? shopNames : checks.some('only', list(only.toLowerCase()), shopNames),
    scale: checks.number('scale', values.scale ?? (values.quick ? '0.2' : '1'), 0.01),
    migrate: values.migrate ?? false,
    details: details && userPath(details),
    save,
  };
}

export async function run(options: ApplicationsOptions): Promise<number> {
  const machine = describeMachine();
  if (options.details !== undefined) mkdirSync(options.details, { recursive: true });
  const installer = fileURLToPath(new URL('../../../scripts/test-install.mjs', import.meta.url));
  execFileSync(process.execPath, [installer, ...options.shops.map((name) => `bench/applications/${name}`)], {
    stdio: 'inherit',
  });
  const results: ShopResult[] = [];
  for (const name of options.shops) results.push(await measureShop(name, options));
  const titles = options.shops.map((name) => name[0].toUpperCase() + name.slice(1));
  const rows = Object.keys(results[0].cells).map((label) => [
    label,
    ...results.map(({ cells }) => cells[label]),
  ]);
  const table = markdownTable(['Without → with the cache', ...titles], rows);
  console.log(`\n${table}\n`);

  const findings = results.flatMap((result) => result.findings);
  for (const finding of findings.slice(0, MAX_PRINTED_FINDINGS)) console.error(finding);
  if (findings.length > 0) {
    console.error(
      'A write waits for the cache for 500 ms at most, so an overloaded machine can cause stale reads.',
    );
    return 1;
  }
  if (options.save !== undefined) {
    writeResults(options.save, { machine, options, tables: { 'applications:shops': table } });
    writeTable('applications:shops', table);
  }
  return 0;
}
