/**
 * The soak test runs all features together on one cluster, with calm periods between its faults.
 *
 *   writers.ts ──> PostgreSQL <── 4 × worker.ts ──> cluster <── plain-client.ts
 *        └── orders invalidations ──^     └── reports reads and loads ──> judge.ts
 *
 * Unlike the torture tests, it paces its traffic and keeps the default deadlines, so that every extra load needs an explanation.
 * The traffic of this process never stops, so the caller must exit after the run.
 */
import { copyFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { becomesTrue } from '../harness/eventually.js';
import { missingPostgres, startPostgres } from '../harness/postgres.js';
import { Seeded } from '../harness/seeded.js';
import { nuthatchCluster } from '../postgres/torture/engines.js';
import { Application, WORKING_SET_HITS } from './application.js';
import { type Fault, type FaultName, faults, type Targets } from './faults.js';
import { Journal } from './journal.js';
import { type Disturbance, Judge, nowMs, UNDISTURBED_RELOADS } from './judge.js';
import { SCHEMA } from './keys.js';
import { PlainClient } from './plain-client.js';
import { Report } from './report.js';
import type { Status } from './worker.js';
import { Writers } from './writers.js';

export interface SoakOptions {
  readonly minutes: number;
  readonly calmMs: number;
  readonly seed: number;
  /** A factor for the rates of random reads and writes. */
  readonly pace: number;
  readonly faults: readonly FaultName[];
  readonly isSabotaged: boolean;
}

interface World extends Targets {
  readonly judge: Judge;
  readonly writers: Writers;
  readonly report: Report;
}

/** An outage may end before anybody notices it, or outlast the write lease, the load lease and `maxLag`. */
const OUTAGE = { minMs: 200, maxMs: 8_000 };
const FAULT_TIMEOUT_MS = 300_000;
const RECOVERY = { timeoutMs: 120_000, intervalMs: 100 };
/** Load leases, cached errors and briefly cached values from a fault can last this long after the recovery. */
const AFTERMATH_MS = 3_000;
/** An event is judged this late, when the other processes have reported what happened before it. */
const JUDGE_AFTER_MS = 3_000;
/** A run proves too little if one of these counts is 0. */
const REQUIRED_COUNTS = [WORKING_SET_HITS, UNDISTURBED_RELOADS];

/** Resolves to true if nothing has failed. The run ends early when `interrupted` resolves. */
export async function runSoak(options: SoakOptions, interrupted: Promise<void>): Promise<boolean> {
  const { seed, pace, isSabotaged } = options;
  const engine = await nuthatchCluster(new Seeded(seed + 1), ['--max-memory', '8mb']);
  const postgres = await startPostgres({ wal_level: 'logical' });
  if (postgres === undefined) throw new Error(String(missingPostgres));
  try {
    await postgres.sql(SCHEMA);
    const databaseUrl = postgres.url;
    const journal = new Journal();
    journal.print(`The seed is ${seed}, and the timeline is in ${journal.directory}.`);
    const judge = new Judge(journal);
    const application = new Application(
      { cacheUrls: engine.urls, databaseUrl, seed, pace, isSabotaged },
      judge,
      journal,
    );
    const report = new Report(journal, application, engine);
    const writers = new Writers({
      databaseUrl,
      application,
      judge,
      journal,
      pace,
      random: new Seeded(seed + 2),
    });
    const plainClient = new PlainClient(engine, judge, journal);
    const random = new Seeded(seed + 3);
    const world = { engine, postgres, application, plainClient, writers, judge, journal, report, random };

    const timers = [
      setInterval(() => judge.judgeUntil(nowMs() - JUDGE_AFTER_MS), 1_000),
      setInterval(() => report.printProgress(), 60_000),
    ];
    await Promise.race([followSchedule(world, options), interrupted]);
    for (const timer of timers) clearInterval(timer);
    judge.judgeUntil(nowMs());
    await report.printTables();
    await application.end(application.workers);
    return conclude(world);
  } finally {
    await postgres.stop();
    await engine.stop();
  }
}

/** Each round has every fault once. The seed determines their order and the lengths of the outages. */
async function followSchedule(world: World, options: SoakOptions): Promise<void> {
  const { journal } = world;
  const random = new Seeded(options.seed);
  const round: FaultName[] = [];
  await disturb(world, 'start', { inject: async () => {} }, 0);
  await sleep(options.calmMs);
  do {
    if (round.length === 0) round.push(...options.faults);
    const [name] = round.splice(random.below(round.length), 1);
    await disturb(world, name, faults[name], OUTAGE.minMs + random.below(OUTAGE.maxMs - OUTAGE.minMs));
    journal.count('Faults');
    await sleep(options.calmMs);
  } while (nowMs() - journal.zeroMs < options.minutes * 60_000);
  await recover(world);
  for (const name of REQUIRED_COUNTS)
    if (!(await becomesTrue(() => journal.total(name) > 0, RECOVERY)))
      journal.fail('too little evidence', () => `This count is 0: ${name}.`);
}

async function disturb(world: World, name: string, fault: Fault, ms: number): Promise<void> {
  const { judge, journal, report } = world;
  const { kind = 'fault', mayLoseWrites = false } = fault;
  const disturbance: Disturbance = { kind, mayLoseWrites, startMs: nowMs(), endMs: Number.POSITIVE_INFINITY };
  judge.addDisturbance(disturbance);
  journal.beginPhase(name);
  report.beginPhase(name);
  const timedOut = sleep(FAULT_TIMEOUT_MS).then(() => Promise.reject(new Error('The fault does not end.')));
  await Promise.race([fault.inject(world, ms), timedOut]).catch((error: Error) =>
    journal.fail('incomplete fault', () => error.message),
  );
  journal.note('The fault has been undone.');
  const undoneMs = nowMs();
  await recover(world);
  report.addRecovery(nowMs() - undoneMs);
  await sleep(AFTERMATH_MS);
  disturbance.endMs = nowMs();
  journal.note('A calm period begins.');
}

/** Replaces the processes that have exited, and waits until everything works. */
async function recover({ engine, application, writers, plainClient, journal }: World): Promise<void> {
  const { cluster } = engine;
  application.startMissing();
  for (const node of cluster.nodes.all.filter((one) => !cluster.nodes.isRunning(one))) {
    journal.fail('unexpected exit', () => `The node ${node.place.name} has exited.`);
    cluster.nodes.start(node);
  }
  const problem = await cluster.problem(() => false);
  if (problem !== undefined) journal.fail('no recovery', () => problem);
  const sinceMs = nowMs();
  const unmet = (): string[] =>
    [
      application.withRole('reader').length !== 1 && 'There is not exactly one reader of the log.',
      application.withRole('spare').length !== 1 && 'There is not exactly one spare.',
      !writers.hasFinished(sinceMs) && 'A write is unfinished.',
      !plainClient.hasCheckedAllSince(sinceMs) && 'A collection cannot be changed.',
      ...application.workers.map(
        ({ name, status }) => !isHealthy(status, sinceMs) && `${name}: ${JSON.stringify(status)}`,
      ),
    ].filter((text) => text !== false);
  if (!(await becomesTrue(() => unmet().length === 0, RECOVERY)))
    journal.fail('no recovery', () => unmet().join('\n'));
  // The first write to a node that has taken over keys deletes all values that are built from others. That belongs to the fault.
  const hasWritten = async (): Promise<boolean> =>
    (await application.order('writeToAllShards', 0)) !== undefined;
  if (!(await becomesTrue(hasWritten, RECOVERY)))
    journal.fail('no recovery', () => 'A shard accepts no writes.');
}

function isHealthy(status: Status | undefined, sinceMs: number): boolean {
  if (status === undefined) return false;
  const { atMs, postgres, pendingInvalidations, oldestCallMs, latest } = status;
  return (
    postgres.current &&
    postgres.problems.length === 0 &&
    pendingInvalidations === 0 &&
    status.unreachable.length === 0 &&
    Math.min(atMs - postgres.lagMs, oldestCallMs, latest.nearHitMs, latest.incrementMs) > sinceMs
  );
}

/** Keeps the logs if something has failed. */
function conclude({ engine, journal }: World): boolean {
  if (journal.total('Failures') === 0) {
    process.once('exit', () => rmSync(journal.directory, { recursive: true, force: true }));
    journal.print('Nothing has failed.');
    return true;
  }
  const { all, folder } = engine.cluster.nodes;
  for (const file of all.map(({ place }) => `${place.name}.log`))
    copyFileSync(join(folder, file), join(journal.directory, file));
  journal.print(`FAILED. The timeline and the logs of the nodes are in ${journal.directory}.`);
  return false;
}
