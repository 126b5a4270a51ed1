/** The faults of the torture test. Each begins while everything is healthy, and resolves when it has been undone. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Condition, eventually } from '../../harness/eventually.js';
import { nowNs } from '../../harness/rows.js';
import type { Seeded } from '../../harness/seeded.js';
import type { Application, AppWorker } from './application.js';
import type { Database } from './database.js';
import type { Engine, EngineName } from './engines.js';
import { type History, isWarm, MAX_LAG_MS } from './history.js';
import type { Writers } from './writers.js';

export interface World {
  readonly application: Application;
  readonly database: Database;
  readonly engine: Engine;
  readonly writers: Writers;
  readonly history: History;
  readonly random: Seeded;
  /** The size of the large transaction. */
  readonly rows: number;
  /** Reports how long the work takes under this name. */
  measure(name: string, work: Promise<unknown>): Promise<void>;
}

/** This is long enough for every process to stop trusting the cache, and for reads to show it if one does not. */
const OUTAGE_MS = 2 * MAX_LAG_MS;
/** In this time, the reader reports its position to PostgreSQL, and the spare copies that position. */
const COPY_MS = 2_000;
const STUTTERS = 5;

export const faults = {
  /** Writes through caching pools are confirmed only while everything is healthy. */
  none: () => sleep(OUTAGE_MS),

  'kill-reader': (world) => killAndReplace(world, 'a killed reader', world.application.withRole('reader')),

  /** The cache must be reset, because no slot is left. */
  'kill-reader-and-spare': (world) =>
    killAndReplace(world, 'a killed reader and spare', [
      ...world.application.withRole('reader'),
      ...world.application.withRole('spare'),
    ]),

  /** The reader dies with changes that it has received, but could not invalidate yet. */
  'kill-blocked-reader': (world) => whileStandbyIsPaused(world, () => killReaderAfter(world, COPY_MS)),

  /** The spare takes over while it cannot reach the cache. */
  async 'kill-reader-in-outage'(world) {
    await Promise.all([world.engine.pause(OUTAGE_MS), killReaderAfter(world, world.random.below(OUTAGE_MS))]);
  },

  /** The reader dies before, while or after it resets the tables. */
  async 'kill-reader-in-migration'(world) {
    await Promise.all([changeSchema(world), killReaderAfter(world, world.random.below(MAX_LAG_MS))]);
  },

  /** The reader wakes up after it has been replaced. */
  'freeze-reader': (world) => {
    const readers = world.application.withRole('reader');
    return world.application.whileFrozen(readers, () => takeover(world, 'a frozen reader', readers));
  },

  async 'kill-all'({ application, database, measure }) {
    await application.end(application.workers);
    await measure('Slots gone after all processes were killed', untilNoSlots(database));
    application.startMissing();
  },

  'freeze-all': ({ application, database, measure }) =>
    application.whileFrozen(application.workers, () =>
      measure('Slots gone after all processes were frozen', untilNoSlots(database)),
    ),

  /** Processes stop for a moment, as in a long garbage collection, but keep their slots. */
  async stutter({ application, random }) {
    for (let stops = 0; stops < STUTTERS; stops++)
      await application.whileFrozen([random.pick(application.workers)], () => sleep(random.below(OUTAGE_MS)));
  },

  /** A rolling deployment replaces one process after the other. */
  async deploy({ application }) {
    for (const worker of application.workers) {
      await application.end([worker], 'SIGTERM');
      application.startMissing();
      const isCurrent = (): boolean => application.workers.every(({ last }) => last?.stats.current);
      await until(isCurrent, 'the new process follows the database');
    }
  },

  /** The reader has no channel, so it publishes no tags, and the others must not serve results from their memory. */
  async 'reader-without-channel'({ application }) {
    await application.end(application.workers, 'SIGTERM');
    const outsider = application.startVariant(0, false);
    await until(() => outsider.last?.stats.role === 'reader', 'the process without a channel is the reader');
    application.startMissing();
    const haveHits = (): boolean =>
      application.workers.every(({ last }) => last?.stats.cachedQueries?.served);
    await until(haveHits, 'every process has hits of cached queries');
    await sleep(OUTAGE_MS);
    await application.end([outsider], 'SIGTERM');
    application.startMissing();
  },

  /** The cache stays frozen until the caching pools have finished the calls that ran into it. */
  async 'pause-cache'({ engine, application }) {
    const lateNs = nowNs() + (OUTAGE_MS / 2) * 1e6;
    const keepWorking = (): boolean =>
      application.workers.every(({ last }) => Number(last?.oldestQueryNs) > lateNs);
    const working = until(keepWorking, 'queries and writes go on without the cache');
    await Promise.all([engine.pause(OUTAGE_MS, working), working]);
  },

  'flush-cache': ({ engine }) => engine.flush(),
  'fail-over-cache': ({ engine }) => engine.failOver?.() ?? assert.fail('This engine cannot fail over.'),
  'resize-cache': ({ engine }) => engine.resize?.() ?? assert.fail('This engine cannot be resized.'),

  'pause-standby': (world) => whileStandbyIsPaused(world, () => sleep(OUTAGE_MS)),

  'change-schema': changeSchema,

  truncate: ({ writers }) => writers.changeTable('carts', 'TRUNCATE carts'),

  /** The rows that are read come last, when the reader has long stopped collecting tags. */
  'large-transaction': ({ writers, rows }) =>
    writers.changeTable(
      'items',
      `INSERT INTO items SELECT generate_series(${rows - 1}, 0, -1)
        ON CONFLICT (id) DO UPDATE SET stock = items.stock + 1`,
    ),

  /** The network stalls, and then all connections to the database are closed. */
  'cut-off-database': ({ database }) => database.cutOff(OUTAGE_MS),

  async 'restart-database'({ database, measure }) {
    await measure('Shutdown of PostgreSQL', database.shutDown());
    await database.startAgain();
  },

  /** The cache holds values that the new primary has never had. No later write replaces the one in the quiet table. */
  async 'fail-over-database'({ database, writers, history }) {
    await database.promoteStandby();
    await writers.changeTable('prices', 'UPDATE prices SET cents = cents + 1');
    const lost = history.commits.findLast(({ subject }) => subject === 'prices:0');
    const firstRead = history.reads.length;
    const isCached = (): boolean =>
      history.reads
        .slice(firstRead)
        .some((read) => read.subject === lost?.subject && read.version === lost.version && isWarm(read));
    await until(isCached, 'a commit that will be lost is cached');
    history.failovers.push(await database.failOver());
    await database.addStandby();
  },
} satisfies Record<string, (world: World) => Promise<void>>;

export type FaultName = keyof typeof faults;

/** Only these faults may make a query fail. */
export const DATABASE_OUTAGES: readonly FaultName[] = [
  'cut-off-database',
  'restart-database',
  'fail-over-database',
];

/** Returns true if processes can disagree on a primary of the cache. A killed node answers nobody, and a paused Redis is not replaced. */
export function changesPrimary(fault: FaultName, engine: EngineName): boolean {
  const isPause = fault === 'pause-cache' || fault === 'kill-reader-in-outage';
  return fault === 'resize-cache' || (isPause && engine === 'cluster');
}

/** Returns all faults that apply to an engine. */
export function faultsOf(engine: EngineName): FaultName[] {
  return (Object.keys(faults) as FaultName[]).filter((fault) => {
    if (fault === 'fail-over-cache') return engine === 'cluster';
    return fault !== 'resize-cache' || engine.endsWith('cluster');
  });
}

/** The log shows none of these changes. */
async function changeSchema({ writers, history }: World): Promise<void> {
  const changes = [
    ['notes', `ALTER TABLE notes ADD COLUMN added_${history.commits.length} int DEFAULT 1`],
    ['prices', 'ALTER TABLE prices ALTER COLUMN cents TYPE int USING cents + 1'],
    ['events', 'DROP TABLE all_events; CREATE TABLE all_events PARTITION OF events DEFAULT'],
  ] as const;
  for (const [table, sql] of changes) await writers.changeTable(table, sql);
  await sleep(2 * MAX_LAG_MS);
}

async function killReaderAfter({ application }: World, ms: number): Promise<void> {
  const readers = application.withRole('reader');
  await sleep(ms);
  await application.end(readers);
  application.startMissing();
}

async function killAndReplace(world: World, what: string, workers: readonly AppWorker[]): Promise<void> {
  await Promise.all([takeover(world, what, workers), world.application.end(workers)]);
  world.application.startMissing();
}

function takeover({ application, measure }: World, what: string, gone: readonly AppWorker[]): Promise<void> {
  const hasSuccessor = (): boolean => application.withRole('reader').some((worker) => !gone.includes(worker));
  return measure(`Takeover from ${what}`, until(hasSuccessor, 'another process becomes the reader', 5));
}

async function whileStandbyIsPaused({ database }: World, work: () => Promise<void>): Promise<void> {
  await database.freezeStandby();
  await until(() => database.hasWaitingCommits(), 'commits wait for the standby');
  await work();
  database.thawStandby();
}

function untilNoSlots(database: Database): Promise<void> {
  return until(() => database.hasNoSlots(), 'no replication slot remains');
}

function until(condition: Condition, expected: string, intervalMs = 100): Promise<void> {
  return eventually(condition, expected, { intervalMs });
}
