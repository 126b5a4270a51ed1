/**
 * Measures the rows of one step, in groups. Processes that run the same code can differ by a third for as long as they live, so
 * each set of rounds starts new ones:
 *
 *   for each set: all rows start -> warm-up -> rounds -> profiles -> heap -> all rows stop
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Deployment, type Entrant, type Setting } from './deployment.js';
import { measureKill, measureShortLife, SHORT_LIVES } from './lifetimes.js';
import type { WebBenchOptions } from './options.js';
import { groupsOf, type Step } from './plan.js';
import { profileText } from './profile.js';
import { type Summary, summarize } from './summary.js';
import { progressLine, whole } from './tables.js';
import { measureRound, profileTurn, type Sample } from './turns.js';
import { warmUp } from './warm-up.js';
import { sweep } from './workload.js';

/** A shorter profile has too few samples. */
const MIN_PROFILE_SECONDS = 3;

export async function measureStep(
  step: Step,
  entrants: readonly Entrant[],
  setting: Setting,
  options: WebBenchOptions,
): Promise<Summary[]> {
  const summaries: Summary[] = [];
  for (const group of groupsOf(step)) {
    const members = entrants.filter(({ row }) => group.includes(row));
    summaries.push(...(await measureGroup(step, members, setting, options)));
  }
  // The reference has run in each group, and its first result is shown.
  return entrants.flatMap(({ name }) => summaries.find((one) => one.name === name) ?? []);
}

async function measureGroup(
  step: Step,
  entrants: readonly Entrant[],
  setting: Setting,
  options: WebBenchOptions,
): Promise<Summary[]> {
  const rounds: Sample[][] = [];
  const heaps: number[][] = [];
  for (let set = 1; set <= step.sets; set++) {
    const rows: Deployment[] = [];
    // The order changes from set to set, in case a row gains from its position.
    const order = set % 2 === 1 ? entrants : entrants.toReversed();
    const inTableOrder = <T>(values: T[]): T[] => entrants.map((one) => values[order.indexOf(one)]);
    for (const entrant of order) rows.push(await Deployment.start(entrant, setting));
    for await (const samples of roundsOf(step, rows, options)) {
      rounds.push(inTableOrder(samples));
      console.log(`  set ${set}: ${progressLine(summarize(entrants, rounds.slice(-1), []))}`);
    }
    if (set === step.sets) await writeProfiles(step, rows, options);
    const heapsOfProcesses = await Promise.all(rows.map((row) => row.ask<number>('heap')));
    heaps.push(inTableOrder(heapsOfProcesses.map((bytes) => Math.max(...bytes))));
    await Promise.all(rows.map((row) => row.stop()));
  }
  return summarize(entrants, rounds, heaps);
}

async function* roundsOf(
  { situation, rounds, warmUpRequests }: Step,
  rows: readonly Deployment[],
  { seconds }: WebBenchOptions,
): AsyncGenerator<Sample[]> {
  if (situation === 'killed') {
    yield inTurn(rows, measureKill);
  } else if (situation === 'short-lived') {
    await inTurn(rows, ({ load, setting }) => load.run(sweep(setting.keys)));
    for (let life = 0; life < SHORT_LIVES; life++) yield inTurn(rows, measureShortLife);
  } else {
    await warmUp(rows, warmUpRequests);
    for (let round = 0; round < rounds; round++) yield measureRound(rows, seconds);
  }
}

async function inTurn<T>(rows: readonly Deployment[], run: (row: Deployment) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (const row of rows) results.push(await run(row));
  return results;
}

/** The profiler slows the application down, so it runs in a turn of its own. */
async function writeProfiles(
  step: Step,
  rows: readonly Deployment[],
  options: WebBenchOptions,
): Promise<void> {
  if (options.profile === undefined) return;
  mkdirSync(options.profile, { recursive: true });
  for (const row of rows.filter(({ entrant }) => options.rows.includes(entrant.row))) {
    const { profile, requests } = await profileTurn(row, Math.max(MIN_PROFILE_SECONDS, options.seconds));
    const path = join(options.profile, `${step.situation}-${row.entrant.name}.cpuprofile`);
    writeFileSync(path, JSON.stringify(profile));
    console.log(`\n${path}: ${whole(requests)} requests\n${profileText(profile, requests)}\n`);
  }
}
