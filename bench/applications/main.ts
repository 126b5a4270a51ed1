/** `npm run bench -- applications`: what cached queries save and cost in three applications from npm. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { missingPostgres } from '#test/harness/postgres.js';
import { missingRelease } from '#test/harness/releases.js';
import { list, type OptionChecks, type Parsed, resolved, userPath } from '../options.js';
import { findVariants } from '../queries/side.js';
import { describeMachine, writeResults, writeTable } from '../results.js';
import { APPLICATIONS, type ApplicationName } from './applications.js';
import { measureApplication, type Result, SITUATIONS, type Situation } from './measure.js';
import { tablesOf } from './tables.js';

const names = Object.keys(APPLICATIONS) as ApplicationName[];
const MAX_PRINTED_FINDINGS = 10;
const USUAL_RATE = 10;

export interface ApplicationsOptions {
  readonly applications: readonly ApplicationName[];
  /** They have the order of `SITUATIONS`. */
  readonly situations: readonly Situation[];
  /** Directories or commits, whose builds are measured too. */
  readonly baselines: readonly string[];
  /** Multiplies the numbers of requests. */
  readonly scale: number;
  /** The requests a second in the situations modest and distant. */
  readonly rate: number;
  readonly migrate: boolean;
  readonly details: string | undefined;
  readonly save: string | undefined;
}

export const help = `npm run bench -- applications: measures cached queries in Vendure, Medusa and Unleash

The benchmark takes about 10 minutes, and needs PostgreSQL 15 or newer. The first run takes a few minutes more, because
it installs the applications (1 GB) and seeds them. The benchmark fails if an answer is wrong. The situations are:
  modest     10 requests a second
  saturated  two clients that never pause
  idle       no requests
  distant    10 requests a second, with PostgreSQL and the cache each 1 ms away

Options
  --only NAMES        Measure only these applications: ${names.join(', ')}.
  --situations NAMES  Measure only these situations, such as modest,idle.
  --baseline BUILD    Also measure the library and the node of another build: a commit, a checkout that has been built, or a
                      directory in which the package is installed. It can be repeated.
  --scale FACTOR      Multiply the numbers of requests (default: 1).
  --quick             The same as --scale 0.2. The cache stays colder, and the results are only rough.
  --rate N            Send N instead of ${USUAL_RATE} requests a second in the situations modest and distant.
  --migrate           Run the SQL of followed.advise() after the warm-up, and warm up again.
  --details DIR       Write the statements by frequency, the stats() and CPU profiles to this directory.
  --save NAME         Save the results in bench/results, and update the tables in docs/benchmarks, which omit baselines.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<ApplicationsOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
  const options = {
    help: { ...flag, short: 'h' },
    only: text,
    situations: text,
    baseline: { ...text, multiple: true },
    scale: text,
    quick: flag,
    rate: text,
    migrate: flag,
    details: text,
    save: text,
  } as const;
  return parseArgs({ args: given, options }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): ApplicationsOptions {
  if (missingPostgres) checks.problems.push(missingPostgres);
  const { only, details, save } = values;
  if ((values.migrate || values.rate !== undefined) && save !== undefined)
    checks.problems.push(
      '--migrate and --rate cannot be combined with --save, because the saved tables are for the default set-up.',
    );
  const baselines = (values.baseline ?? []).map((build) => {
    if (existsSync(userPath(build))) return userPath(build);
    if (!/^[\da-f]{7,40}$/.test(build) || missingRelease(build))
      checks.problems.push(`--baseline must name a directory or the hash of a commit, but is "${build}".`);
    return build;
  });
  const situations = checks.some('situations', list(values.situations ?? SITUATIONS.join()), SITUATIONS);
  return {
    applications: only === undefined ? names : checks.some('only', list(only.toLowerCase()), names),
    situations: SITUATIONS.filter((one) => situations.includes(one)),
    baselines,
    scale: checks.number('scale', values.scale ?? (values.quick ? '0.2' : '1'), 0.01),
    rate: checks.number('rate', values.rate ?? `${USUAL_RATE}`, 0.1),
    migrate: values.migrate ?? false,
    details: details && userPath(details),
    save,
  };
}

export async function run(options: ApplicationsOptions): Promise<number> {
  const machine = describeMachine();
  if (options.details !== undefined) mkdirSync(options.details, { recursive: true });
  const installer = fileURLToPath(new URL('../../../scripts/test-install.mjs', import.meta.url));
  const projects = options.applications.map((name) => `bench/applications/${name}`);
  execFileSync(process.execPath, [installer, ...projects], { stdio: 'inherit' });
  const variants = await findVariants({ ...options, only: [], server: undefined });
  const results: Result[] = [];
  for (const name of options.applications) results.push(await measureApplication(name, variants, options));
  const tables = tablesOf(results, variants, options.rate);
  for (const table of tables.values()) console.log(`\n${table}\n`);

  const findings = results.flatMap((result) => result.findings);
  for (const finding of findings.slice(0, MAX_PRINTED_FINDINGS)) console.error(finding);
  if (findings.length > 0) {
    console.error(
      'On an overloaded machine, a process that stalls for longer than a write waits for it can cause a stale read.',
    );
    return 1;
  }
  if (options.save !== undefined) {
    writeResults(options.save, { machine, options, tables: Object.fromEntries(tables) });
    for (const [name, table] of tablesOf(results, variants.slice(0, 2), options.rate))
      writeTable(name, table);
  }
  return 0;
}
