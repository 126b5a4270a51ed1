/**
 * `npm run bench -- web`: what a cache costs a web server, where each request runs in a tick of its own.
 *
 *   Map and node-redis start -> each row in turn: start, warm-up, rounds, profile, stop -> tables
 *
 * The applications have one core. This process is the load generator, and shares the other core with the
 * cache servers.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readTrace, TraceError } from '../misses/traces.js';
import { type Contender, findContender, findProgram } from '../node/servers.js';
import { pin, pinning } from '../processes.js';
import { describeMachine, watchSteal, writeResults, writeTable } from '../results.js';
import { RIVALS_REMEDY, rivalVersion } from '../rival-packages.js';
import { type Deployment, deploy, type Plan } from './deployment.js';
import type { WebBenchOptions } from './options.js';
import { webPlot } from './plot.js';
import { profileText } from './profile.js';
import { FLOOR, REFERENCE, rowNames, rows } from './rows.js';
import {
  aligned,
  coresTable,
  type Measured,
  resultsTable,
  type Summary,
  summarize,
  whole,
} from './tables.js';
import { measureTurn, profileTurn, type Turn, warmUp } from './turns.js';
import { type Keys, zipfKeys } from './workload.js';

export { help, parseOptions } from './options.js';

const thisCheckout = fileURLToPath(new URL('../../../', import.meta.url));
const PLOT = 'docs/images/web.svg';
/** A shorter profile has too few samples. */
const MIN_PROFILE_SECONDS = 3;

export function run(options: WebBenchOptions): Promise<number> {
  return compare(options).catch((error: unknown) => {
    if (!(error instanceof TraceError)) throw error;
    console.error(error.message);
    return 2;
  });
}

async function compare(options: WebBenchOptions): Promise<number> {
  if (!pinning)
    console.log('taskset is not installed, so processes are not pinned to cores. Expect noisier results.');
  const keys = keysFor(options);
  const machine = describeMachine();
  const plans = plansFor(options);
  const versions = versionsOf(plans);
  console.log(`Versions: ${versions.join(', ')}`);
  pin(process.pid, options.otherCore);
  const stolenShare = watchSteal();
  const summaries = (await measureRows(plans, keys, options)).map(summarize);
  const stolen = stolenShare();
  console.log(`\n${aligned(resultsTable(summaries, true))}\n\n${aligned(coresTable(summaries))}`);
  save(summaries, { machine: { ...machine, stolen }, versions }, options);
  return 0;
}

function keysFor({ trace, keys }: WebBenchOptions): Keys {
  if (trace === undefined) return zipfKeys(keys);
  const { keys: sequence, sizes } = readTrace(basename(trace), trace);
  return { count: sizes.length, sequence };
}

/** Returns the rows that can run on this machine, and prints why the others cannot. */
function plansFor(options: WebBenchOptions): Plan[] {
  const valkey = findValkey(options);
  const chosen = rowNames.filter((row) => row === FLOOR || row === REFERENCE || options.rows.includes(row));
  return chosen.flatMap((row) => {
    const { rival, nuthatch, server: kind } = rows[row];
    if (rival !== undefined && rivalVersion(rival) === undefined) {
      console.log(`Skipping ${row}. To install its package, run: ${RIVALS_REMEDY}`);
      return [];
    }
    return [thisCheckout, ...(nuthatch ? options.also : [])].flatMap((checkout, i) => {
      const name = i === 0 ? row : `${row}@${basename(checkout)}`;
      const server =
        kind === 'node' ? findProgram(join(checkout, 'bin/nuthatch.mjs'), 'nuthatch', []) : kind && valkey;
      if (typeof server !== 'string') return [{ name, row, checkout, server }];
      console.log(`Skipping ${name}. ${server}`);
      return [];
    });
  });
}

function findValkey({ server }: WebBenchOptions): Contender | string {
  if (server !== undefined) return findProgram(server, 'nuthatch', []);
  const installed = findContender('valkey');
  return typeof installed === 'string' ? findContender('newest-valkey') : installed;
}

function versionsOf(plans: readonly Plan[]): string[] {
  const versions = plans.flatMap(({ row, server }) => {
    const { rival } = rows[row];
    return [server?.name, rival && `${rival} ${rivalVersion(rival)}`];
  });
  const require = createRequire(import.meta.url);
  const clients = ['redis', 'ioredis'].map((name) => `${name} ${require(`${name}/package.json`).version}`);
  return [...new Set([...clients, ...versions])].filter((version) => version !== undefined);
}

/**
 * A row starts only when it is its turn. A Node.js process that has been idle for some seconds stays slower afterwards,
 * and would be compared with references that run all the time.
 */
async function measureRows(
  plans: readonly Plan[],
  keys: Keys,
  options: WebBenchOptions,
): Promise<Measured[]> {
  const references = await Promise.all(plans.filter(isReference).map((plan) => deploy(plan, keys, options)));
  await warmUp(references, [], options.warmUpRequests);
  const measured: Measured[] = [];
  for (const plan of plans) {
    const { name, row } = plan;
    const deployment = references.find((one) => one.row === row) ?? (await deploy(plan, keys, options));
    if (!isReference(plan)) await warmUp([deployment], references, options.warmUpRequests);
    const rounds: Turn[] = [];
    while (rounds.length < options.rounds)
      rounds.push(await measureTurn(deployment, references, options.seconds));
    console.log(`${name}, requests/s: ${rounds.map(({ perSecond }) => whole(perSecond)).join('; ')}`);
    measured.push({ name, row, rounds });
    if (options.rows.includes(row)) await writeProfile(deployment, options);
    if (!isReference(plan)) await deployment.stop();
  }
  for (const reference of references) await reference.stop();
  return measured;
}

function isReference({ row }: Plan): boolean {
  return row === FLOOR || row === REFERENCE;
}

/** The profiler slows the application down, so it runs in a turn of its own. */
async function writeProfile(deployment: Deployment, options: WebBenchOptions): Promise<void> {
  if (options.profile === undefined) return;
  const { profile, requests } = await profileTurn(deployment, Math.max(MIN_PROFILE_SECONDS, options.seconds));
  const path = join(options.profile, `${deployment.name}.cpuprofile`);
  mkdirSync(options.profile, { recursive: true });
  writeFileSync(path, JSON.stringify(profile));
  console.log(`\n${path}: ${whole(requests)} requests\n${profileText(profile, requests)}\n`);
}

function save(summaries: readonly Summary[], setup: object, options: WebBenchOptions): void {
  if (options.save === undefined) return;
  writeResults(options.save, { ...setup, options, rows: summaries });
  if (options.processes > 1) writeTable('web:processes', resultsTable(summaries, true));
  else if (options.trace !== undefined) writeTable('web:trace', resultsTable(summaries, false));
  else {
    writeTable('web', resultsTable(summaries, false));
    writeTable('web:cores', coresTable(summaries));
    writeFileSync(join(thisCheckout, PLOT), webPlot(summaries));
    console.log(`Updated ${PLOT}.`);
  }
}
