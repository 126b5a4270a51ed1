/**
 * `npm run bench -- web`: what a cache costs a web server, where each request runs in a tick of its own.
 *
 *   all rows start -> each warms up -> round 1: a turn for each row -> round 2 ... -> tables -> profiles
 *
 * The order is reversed in every other round, so that a machine that slowly changes its speed favors no row.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readTrace, TraceError } from '../misses/traces.js';
import { type Contender, findContender, findProgram } from '../node/servers.js';
import { pin, pinning } from '../processes.js';
import { describeMachine, watchSteal, writeResults } from '../results.js';
import { RIVALS_REMEDY, rivalVersion } from '../rival-packages.js';
import { Deployment, type Plan, type Turn } from './deployment.js';
import type { WebBenchOptions } from './options.js';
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
import { type Keys, zipfKeys } from './workload.js';

export { help, parseOptions } from './options.js';

const thisCheckout = fileURLToPath(new URL('../../../', import.meta.url));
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
  // This process is the load generator.
  pin(process.pid, options.otherCore);
  const deployments: Deployment[] = [];
  for (const plan of plans) deployments.push(await Deployment.start(plan, keys, options));
  for (const deployment of deployments) await deployment.warmUp();
  const stolenShare = watchSteal();
  const summaries = summarize(await runRounds(deployments, options));
  const stolen = stolenShare();
  console.log(`\n${aligned(resultsTable(summaries, true))}\n\n${aligned(coresTable(summaries))}`);
  await writeProfiles(deployments, options);
  for (const deployment of deployments) deployment.close();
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

async function runRounds(deployments: readonly Deployment[], options: WebBenchOptions): Promise<Measured[]> {
  const turns = new Map(deployments.map((deployment) => [deployment, [] as Turn[]]));
  for (let round = 1; round <= options.rounds; round++) {
    const rates: string[] = [];
    for (const deployment of round % 2 === 1 ? deployments : [...deployments].reverse()) {
      const turn = await deployment.measure(deployments.filter((other) => other !== deployment));
      turns.get(deployment)?.push(turn);
      rates.push(`${deployment.plan.name} ${whole(turn.perSecond)}`);
    }
    console.log(`Round ${round}, requests/s: ${rates.join('; ')}`);
  }
  return [...turns].map(([{ plan }, rounds]) => ({ name: plan.name, row: plan.row, rounds }));
}

/** The profiler slows the application down, so it runs in a turn of its own. */
async function writeProfiles(deployments: readonly Deployment[], options: WebBenchOptions): Promise<void> {
  if (options.profile === undefined) return;
  mkdirSync(options.profile, { recursive: true });
  for (const deployment of deployments.filter(({ plan }) => options.rows.includes(plan.row))) {
    const { profile, requests } = await deployment.profile(Math.max(MIN_PROFILE_SECONDS, options.seconds));
    const path = join(options.profile, `${deployment.plan.name}.cpuprofile`);
    writeFileSync(path, JSON.stringify(profile));
    console.log(`\n${path}: ${whole(requests)} requests\n${profileText(profile, requests)}`);
  }
}

function save(summaries: readonly Summary[], setup: object, options: WebBenchOptions): void {
  if (options.save === undefined) return;
  writeResults(options.save, { ...setup, options, rows: summaries });
}
