/**
 * The torture test of `nuthatch/postgres`. Nobody deletes a key, so only the database's log keeps the cache correct.
 *
 *   writers.ts ──> proxy ──> primary ──> synchronous standby      database.ts
 *                    ^
 *   3 × worker.ts ───┴──> cache server or cluster                 application.ts, engines.ts
 *
 * The run injects one fault after the other (faults.ts), and waits after each until everything has healed. At the end,
 * history.ts judges every read. The seed determines the order of the faults, but not their timing.
 */
import type { Outcome } from '#layers/client';
import { becomesTrue } from '../../harness/eventually.js';
import { nowNs } from '../../harness/rows.js';
import { Seeded } from '../../harness/seeded.js';
import { Application } from './application.js';
import { Database } from './database.js';
import { type EngineName, engines } from './engines.js';
import { changesPrimary, DATABASE_OUTAGES, type FaultName, faults, type World } from './faults.js';
import { History } from './history.js';
import type { MutantName } from './mutants.js';
import { TRACKED_KINDS } from './readers.js';
import { Writers } from './writers.js';

export interface TortureOptions {
  readonly engine: EngineName;
  /** Each of these faults is injected at least once. */
  readonly faults: readonly FaultName[];
  /** The test keeps injecting faults until this time has passed. */
  readonly seconds: number;
  readonly seed: number;
  /** The size of the large transaction. */
  readonly rows: number;
  /** With a mutant, the run ends at the first violation. */
  readonly mutant?: MutantName | undefined;
  /** Only a violation with such a reason ends that run. */
  readonly expected?: RegExp;
}

export interface Verdict {
  readonly summary: readonly string[];
  /** The faults, and what the processes have logged. */
  readonly timeline: readonly string[];
  /** The reason for each read that has broken a promise. */
  readonly violations: readonly string[];
  /** Without a mutant, none of these may be zero, because the run would then prove nothing about them. */
  readonly exercised: Exercised;
  /** The first violations, and everything else that went wrong. */
  readonly problems: readonly string[];
}

export interface Exercised {
  readonly hitsFromMemory: number;
  readonly writesFlaggedAsRows: number;
  /** See `Coverage.bound`. The next two are among these. */
  readonly boundReads: number;
  readonly boundAfterLocks: number;
  readonly boundAfterJobs: number;
}

/** After a fault, this many reads cover nearly every key. */
const READS_AFTER_FAULT = 650;
const HEALING = { timeoutMs: 120_000, intervalMs: 50 };
const SHOWN_VIOLATIONS = 3;
const SHOWN_NOTES = 10;
const MAX_PROBLEMS = 10;

export async function runTorture(options: TortureOptions): Promise<Verdict> {
  const { seed, mutant, rows } = options;
  const history = new History(nowNs());
  const problems = new Set<string>();
  const onProblem = (problem: string): void => void (problems.size < MAX_PROBLEMS && problems.add(problem));
  const times = new Map<string, number[]>();
  const measure = async (name: string, work: Promise<unknown>): Promise<void> => {
    const startMs = performance.now();
    await work;
    times.set(name, [...(times.get(name) ?? []), Math.round(performance.now() - startMs)]);
  };

  const cleanUps: (() => Promise<void>)[] = [];
  let world: World | undefined;
  // The frozen standby would not notice that this process has exited.
  const onExit = (): void => world?.database.thawStandby();
  process.once('exit', onExit);
  try {
    const engine = await engines[options.engine](new Seeded(seed + 1));
    cleanUps.push(() => engine.stop());
    const database = await Database.start();
    cleanUps.push(() => database.stop());
    await database.addStandby();
    const writers = new Writers(database.url, new Seeded(seed + 2), history, onProblem);
    cleanUps.push(() => writers.stop());
    const application = new Application({
      cacheUrls: engine.urls,
      databaseUrl: database.url,
      hasExactNearCaches: !options.engine.startsWith('redis'),
      seed,
      mutant,
      history,
      onProblem,
    });
    cleanUps.push(() => application.end(application.workers));
    world = { application, database, engine, writers, history, random: new Seeded(seed), rows, measure };

    const injected: Injected[] = [];
    await injectFaults(world, options, injected).catch((error: Error) => problems.add(error.message));
    if (application.total('changedRows') === 0) problems.add('No process has read a change from the log.');
    history.unexplainedErrors().forEach(onProblem);
    const violations = history.violations();
    const firstOfSubject = [...new Set(violations.map(({ read }) => read.subject))].flatMap(
      (subject) => violations.find(({ read }) => read.subject === subject) ?? [],
    );
    return {
      summary: [
        `${options.engine}, seed ${seed}${mutant === undefined ? '' : `, mutant ${mutant}`}: ${violations.length} violations`,
        ...summarize(world, injected),
        ...[...times].map(([name, ms]) => `${name}: ${ms.join(', ')} ms`).sort(),
      ],
      exercised: exercisedIn(world),
      timeline: history.timeline(),
      violations: violations.map(({ reason }) => reason),
      problems: [
        ...firstOfSubject.slice(0, SHOWN_VIOLATIONS).map((one) => history.describe(one)),
        ...problems,
      ],
    };
  } finally {
    process.off('exit', onExit);
    // The writers may be waiting for the standby.
    world?.database.thawStandby();
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  }
}

interface Injected {
  readonly fault: FaultName;
  /** True if a value from before the fault was still served after it. */
  readonly staysWarm: boolean;
}

async function injectFaults(world: World, options: TortureOptions, injected: Injected[]): Promise<void> {
  const { history, random } = world;
  const note = (text: string): void => void history.notes.push({ atNs: nowNs(), text });
  const isCaught = (): boolean =>
    options.mutant !== undefined &&
    history.violations().some(({ reason }) => options.expected?.test(reason) ?? true);
  await untilHealed(world, 'the start', isCaught);
  if (isCaught()) return;
  const endMs = performance.now() + options.seconds * 1_000;
  const round: FaultName[] = [];
  while (injected.length < options.faults.length || performance.now() < endMs) {
    if (round.length === 0) round.push(...options.faults);
    const [fault] = round.splice(random.below(round.length), 1);
    const startNs = nowNs();
    const outage = { startNs, endNs: Number.POSITIVE_INFINITY };
    if (DATABASE_OUTAGES.includes(fault)) history.outages.push(outage);
    const primaryChange = { ...outage };
    if (changesPrimary(fault, options.engine)) history.primaryChanges.push(primaryChange);
    note(`The fault ${fault} begins.`);
    await faults[fault](world).catch((error: Error) => {
      throw new Error(`The fault ${fault} has failed. ${error.message}\n${describeProcesses(world)}`);
    });
    note(`The fault ${fault} has ended.`);
    const endNs = nowNs();
    primaryChange.endNs = endNs;
    await untilHealed(world, fault, isCaught);
    outage.endNs = nowNs();
    const staysWarm = history.reads
      .slice(-READS_AFTER_FAULT)
      .some((read) => read.startNs > endNs && (read.loadedNs ?? startNs) < startNs);
    injected.push({ fault, staysWarm });
    if (isCaught()) return;
  }
  // Values that are never cached would keep every promise.
  for (const kind of TRACKED_KINDS)
    if (!(await becomesTrue(() => world.application.hasKept(kind), HEALING)))
      throw new Error(
        `No tracked value of the kind ${kind} has stayed in the cache.\n${describeProcesses(world)}`,
      );
  if (!(await becomesTrue(() => Object.values(exercisedIn(world)).every(Boolean), HEALING)))
    throw new Error(`Some cases have never occurred: ${JSON.stringify(exercisedIn(world))}`);
}

function exercisedIn({ application, history }: World): Exercised {
  const { bound } = history.coverage();
  return {
    hitsFromMemory: application.totalOfQueries('servedFromMemory'),
    writesFlaggedAsRows: history.commits.filter(({ announcement }) => announcement?.flag === 'rows').length,
    boundReads: bound.length,
    boundAfterLocks: bound.filter(({ purpose }) => purpose === 'lock').length,
    boundAfterJobs: bound.filter(({ purpose }) => purpose === 'job').length,
  };
}

/** Also waits for the reads that would show it if the fault has left a stale value. A mutant may never heal, so `isCaught` ends the wait. */
async function untilHealed(world: World, after: string, isCaught: () => boolean): Promise<void> {
  const { application, history } = world;
  const expect = async (expected: string, condition: () => boolean): Promise<void> => {
    if (!(await becomesTrue(() => condition() || isCaught(), HEALING)))
      throw new Error(`After ${after}, it never happened that ${expected}.\n${describeProcesses(world)}`);
  };
  const endedNs = nowNs();
  await expect('caughtUp() resolves', () => (history.catchUps.at(-1)?.startNs ?? 0) > endedNs);
  const [caughtUpNs, reads] = [nowNs(), history.reads.length];
  await expect(
    'there are a reader and a spare, no call hangs, and every process serves warm values and has no problem',
    () =>
      history.reads.length >= reads + READS_AFTER_FAULT &&
      application.withRole('reader').length === 1 &&
      application.withRole('spare').length === 1 &&
      application.workers.every(
        ({ last, warmNs }) =>
          warmNs > caughtUpNs && last?.stats.problems.length === 0 && last.oldestCallNs > endedNs,
      ),
  );
  const caching = expect(
    'every process serves cached queries from its memory, and its writes are confirmed',
    () => application.workers.every(({ hitNs, confirmedNs }) => Math.min(hitNs, confirmedNs) > caughtUpNs),
  );
  await world.measure('Further time until caching pools had recovered', caching);
}

function describeProcesses({ application, history }: World): string {
  const states = application.workers.map(({ name, last }) => `${name}: ${JSON.stringify(last?.stats)}`);
  return [...history.timeline().slice(-SHOWN_NOTES), ...states].join('\n');
}

function summarize(world: World, injected: readonly Injected[]): string[] {
  const { application, history } = world;
  const count = (...outcomes: Outcome[]): number =>
    outcomes.reduce((sum, outcome) => sum + (application.outcomes.get(outcome) ?? 0), 0);
  const list = (some: readonly Injected[]): string =>
    [...new Set(some.map(({ fault }) => fault))]
      .sort()
      .map((name) => `${some.filter(({ fault }) => fault === name).length} ${name}`)
      .join(', ') || 'none';
  const writes = history.commits.filter(({ process }) => process !== undefined);
  const exercised = exercisedIn(world);
  const { excused } = history.coverage();
  const exceptions = [...new Set(excused)].map(
    (why) => `${excused.filter((one) => one === why).length} because ${why}`,
  );
  const after = (purpose: string): number => history.reads.filter((read) => read.purpose === purpose).length;
  return [
    `Judged: ${history.reads.length} reads, against ${history.commits.length} changes and ${history.catchUps.length} calls of caughtUp()`,
    `Keys: ${count('hit')} hits, ${count('near')} near hits, ${count('stale')} stale hits, ${count('load', 'wait')} loads, ${count('bypass')} bypasses, ${count('error')} errors`,
    `Cached queries: ${application.totalOfQueries('served')} hits (${exercised.hitsFromMemory} from memory), ${application.totalOfQueries('missed')} misses, ${application.totalOfQueries('passed')} passed, ${history.queryCalls.filter(({ error }) => error).length} errors`,
    `Writes through caching pools: ${writes.length}, of which ${writes.filter(({ isConfirmed }) => isConfirmed).length} were confirmed, ${exercised.writesFlaggedAsRows} were flagged as rows, and ${writes.filter(({ announcement }) => announcement?.isUndelivered).length} did not reach the channel`,
    `Cached queries of a write that was visible, but not confirmed: ${exercised.boundReads}, including ${exercised.boundAfterLocks} of ${after('lock')} under a lock, and ${exercised.boundAfterJobs} of ${after('job')} for a job`,
    `Visible writes that were missed under an exception: ${exceptions.join(', ') || 'none'}`,
    `Following: ${application.total('changedRows')} rows from the log, ${application.total('resets')} resets, ${application.total('untrustedReads')} untrusted calls`,
    `Faults that kept the cache warm: ${list(injected.filter(({ staysWarm }) => staysWarm))}`,
    `Faults that emptied it: ${list(injected.filter(({ staysWarm }) => !staysWarm))}`,
  ];
}
