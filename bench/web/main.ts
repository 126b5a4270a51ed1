/**
 * `npm run bench -- web`: what a cache costs a web server, where each request runs in a tick of its own.
 *
 *   all rows start -> first row: warm-up, round 1, round 2 ... -> next row ... -> tables -> profiles
 *
 * The application whose turn it is has one core. This process is the load generator, and shares the other core with the
 * cache servers.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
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
import { measureTurn, profileTurn, type Turn } from './turns.js';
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
  const deployments: Deployment[] = [];
  for (const plan of plans) deployments.push(await deploy(plan, keys, options));
  const stolenShare = watchSteal();
  const summaries = (await runRounds(deployments, options)).map(summarize);
  const stolen = stolenShare();
  console.log(`\n${aligned(resultsTable(summaries, true))}\n\n${aligned(coresTable(summaries))}`);
  await writeProfiles(deployments, options);
  for (const { load } of deployments) load.close();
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
  return [...new Set(versions)].filter((version) => version !== undefined);
}

/**
 * Each row runs all of its rounds right after its warm-up. A process that has been idle for a minute may have lost some of its
 * optimized code and its memory, and would be compared with references that run all the time.
 */
async function runRounds(deployments: readonly Deployment[], options: WebBenchOptions): Promise<Measured[]> {
  const measured: Measured[] = [];
  for (const deployment of deployments) {
    const { name, row } = deployment;
    await measureTurn(deployment, deployments, { ...options, seconds: options.warmUpSeconds });
    const rounds: Turn[] = [];
    while (rounds.length < options.rounds) rounds.push(await measureTurn(deployment, deployments, options));
    console.log(`${name}, requests/s: ${rounds.map(({ perSecond }) => whole(perSecond)).join('; ')}`);
    measured.push({ name, row, rounds });
  }
  return measured;
}

/** The profiler slows the application down, so it runs in a turn of its own. */
async function writeProfiles(deployments: readonly Deployment[], options: WebBenchOptions): Promise<void> {
  if (options.profile === undefined) return;
  const seconds = Math.max(MIN_PROFILE_SECONDS, options.seconds);
  mkdirSync(options.profile, { recursive: true });
  for (const deployment of deployments.filter(({ row }) => options.rows.includes(row))) {
    const { profile, requests } = await profileTurn(deployment, seconds, options);
    const path = join(options.profile, `${deployment.name}.cpuprofile`);
    writeFileSync(path, JSON.stringify(profile));
    console.log(`\n${path}: ${whole(requests)} requests\n${profileText(profile, requests)}`);
  }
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
