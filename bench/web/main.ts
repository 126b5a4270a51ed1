/**
 * `npm run bench -- web`: what a cache costs a web server, where each request runs in a tick of its own.
 *
 *   options -> steps, one for each situation -> each step is measured -> a table is shown as soon as it is complete
 *
 * The applications have one core. This process is the load generator and the delaying proxy, and shares the other core
 * with the cache servers.
 */
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { sharpenTimers } from '../load/polling.js';
import { readTrace, TraceError } from '../misses/traces.js';
import { type Contender, findContender, findProgram } from '../node/servers.js';
import { pin, pinning } from '../processes.js';
import { describeMachine, watchSteal, writeResults, writeTable } from '../results.js';
import { RIVALS_REMEDY, rivalVersion } from '../rival-packages.js';
import { sum } from '../statistics.js';
import type { Entrant } from './deployment.js';
import { measureStep } from './measure.js';
import type { WebBenchOptions } from './options.js';
import { groupsOf, planSteps, type Step, secondsPerRow, type TableName, tableContents } from './plan.js';
import { webPlot } from './plot.js';
import { type RowName, rows } from './rows.js';
import { type SituationName, situations, type Workload } from './situations.js';
import { aligned, detailsTable, productionTable, type Result, reachTable, risksTable } from './tables.js';
import { type Keys, uniformKeys, zipfKeys } from './workload.js';

export { help, parseOptions } from './options.js';

const thisCheckout = fileURLToPath(new URL('../../../', import.meta.url));
const PLOT = 'docs/images/web.svg';
const formats = {
  production: productionTable,
  reach: reachTable,
  risks: risksTable,
};

interface PreparedStep extends Step {
  readonly entrants: readonly Entrant[];
  readonly keys: Keys;
  /** The expected duration. */
  readonly seconds: number;
}

export async function run(options: WebBenchOptions): Promise<number> {
  const valkey = findValkey(options);
  try {
    if (typeof valkey !== 'string') return await compare(valkey, options);
    console.error(`Every result is relative to node-redis, which needs a server. ${valkey}`);
  } catch (error) {
    if (!(error instanceof TraceError)) throw error;
    console.error(error.message);
  }
  return 2;
}

async function compare(valkey: Contender, options: WebBenchOptions): Promise<number> {
  if (!pinning)
    console.log('taskset is not installed, so processes are not pinned to cores. Expect noisier results.');
  const machine = describeMachine();
  const steps = planSteps(options).map((step): PreparedStep => {
    const entrants = step.rows.flatMap((row) => entrantsOf(row, step, valkey));
    // The reference runs in every group.
    const seconds = (entrants.length + groupsOf(step).length - 1) * secondsPerRow(step, options);
    return { ...step, entrants, seconds, keys: keysOf(step.workload) };
  });
  const versions = versionsOf(steps.flatMap(({ entrants }) => entrants));
  console.log(`Versions: ${versions.join(', ')}`);
  console.log(`On an idle machine, this takes about ${duration(sum(steps.map(({ seconds }) => seconds)))}.`);
  pin(process.pid, options.otherCore);
  sharpenTimers();
  const stolenShare = watchSteal();
  const results = new Map<SituationName, Result>();
  for (const step of steps) {
    results.set(step.situation, await measureAndPrint(step, options));
    for (const table of options.tables) {
      const needed: readonly SituationName[] = tableContents[table].situations;
      const isNowComplete = needed.includes(step.situation) && needed.every((name) => results.has(name));
      if (!isNowComplete) continue;
      const parts = needed.map((name) => results.get(name) as Result);
      console.log(`\nThe table of ${table}:\n${aligned(formats[table](parts))}`);
      save(table, parts, { machine: { ...machine, stolen: stolenShare() }, versions }, options);
    }
  }
  return 0;
}

async function measureAndPrint(step: PreparedStep, options: WebBenchOptions): Promise<Result> {
  const { situation, workload, entrants, keys } = step;
  const { applicationCore, otherCore } = options;
  const setting = { workload, keys, applicationCore, otherCore };
  const { label } = situations[situation];
  console.log(`\nMeasuring ${label} (about ${duration(step.seconds)}). CPU time relative to node-redis:`);
  const startMs = performance.now();
  const summaries = await measureStep(step, entrants, setting, options);
  console.log(`That took ${duration((performance.now() - startMs) / 1000)}.`);
  console.log(`\n${aligned(detailsTable(summaries))}`);
  return { situation, label, rows: summaries };
}

function keysOf({ trace, keys, isUniform }: Workload): Keys {
  if (isUniform) return uniformKeys(keys);
  if (trace === undefined) return zipfKeys(keys);
  const { keys: sequence, sizes } = readTrace(basename(trace), trace);
  return { count: sizes.length, sequence };
}

/** Returns the row once for each checkout that runs it. If it cannot run on this machine, that is printed instead. */
function entrantsOf(row: RowName, { baselines, workload }: Step, valkey: Contender): Entrant[] {
  const { rival, nuthatch, server: kind } = rows[row];
  if (rival !== undefined && rivalVersion(rival) === undefined) {
    console.log(`Skipping ${row}. To install its package, run: ${RIVALS_REMEDY}`);
    return [];
  }
  return [thisCheckout, ...(nuthatch ? baselines : [])].map((checkout, i) => ({
    name: i === 0 ? row : `${row}@${basename(checkout)}`,
    row,
    checkout,
    server: kind === 'node' ? nodeOf(checkout, workload) : kind && valkey,
  }));
}

function nodeOf(checkout: string, { node = process.execPath }: Workload): Contender {
  const found = findProgram(join(checkout, 'bin/nuthatch.mjs'), 'nuthatch', []);
  if (typeof found === 'string') throw new Error(found);
  return { ...found, command: node };
}

function findValkey({ server }: WebBenchOptions): Contender | string {
  if (server !== undefined) return findProgram(server, 'nuthatch', []);
  const installed = findContender('valkey');
  return typeof installed === 'string' ? findContender('newest-valkey') : installed;
}

function versionsOf(entrants: readonly Entrant[]): string[] {
  const versions = entrants.flatMap(({ row, server }) => {
    const { rival } = rows[row];
    return [server?.name, rival && `${rival} ${rivalVersion(rival)}`];
  });
  const require = createRequire(import.meta.url);
  const clients = ['redis', 'ioredis'].map((name) => `${name} ${require(`${name}/package.json`).version}`);
  return [...new Set([...clients, ...versions])].filter((version) => version !== undefined);
}

function duration(seconds: number): string {
  return seconds < 120 ? `${Math.round(seconds)} s` : `${(seconds / 60).toFixed(1)} minutes`;
}

function save(table: TableName, results: readonly Result[], setup: object, options: WebBenchOptions): void {
  if (options.save === undefined || table === 'risks') return;
  writeResults(`${options.save}-${table}`, { ...setup, options, results });
  writeTable(`web:${table}`, formats[table](results));
  if (table !== 'production') return;
  writeFileSync(join(thisCheckout, PLOT), webPlot(results[0].rows));
  console.log(`Updated ${PLOT}.`);
}
