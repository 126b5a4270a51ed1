/** Scene `cache-down`: the cache hangs, dies and comes back under twice the load that the database can serve. */

import type { Outcome } from './application.js';
import { errorsOf, type Facts, pause, type Scene, seconds } from './scene.js';
import type { Stage } from './stage.js';

const PROCESSES = 4;
const CONNECTIONS = 20;
const QUERY_MS = 20;
/** Twice what the database can serve. */
const CALLERS_PER_SECOND = (2 * 1000 * CONNECTIONS) / QUERY_MS;
const KEYS = 500;
const REPORT_EVERY_MS = 250;

/** The steps of the scene, and how long each lasts. */
const acts: readonly { readonly says: string; readonly ms: number; act(stage: Stage): unknown }[] = [
  { says: 'the cache works', ms: 3_000, act: () => {} },
  { says: 'the cache hangs (SIGSTOP)', ms: 5_000, act: (stage) => stage.freezeServer() },
  { says: 'the cache is killed', ms: 4_000, act: (stage) => stage.killServer() },
  { says: 'the cache is back, empty', ms: 8_000, act: (stage) => stage.restartServer() },
];

export const cacheDown: Scene = {
  title: 'The cache goes down',
  story: `The database has ${CONNECTIONS} connections and a query takes ${QUERY_MS} ms, so it can serve ${CALLERS_PER_SECOND / 2}
queries per second. ${PROCESSES} processes serve ${CALLERS_PER_SECOND} reads per second of ${KEYS} keys from the cache.
Then the cache server hangs, is killed, and comes back empty. Near caches are turned off,
because they would hide the outage for a while, and Nuthatch limits its loads to ${CONNECTIONS}.
The column "defaults" shows Nuthatch with its default options instead.`,
  stage: {
    processes: PROCESSES,
    database: { queryMs: QUERY_MS, connections: CONNECTIONS },
    reader: { lifetimeMs: 60_000, near: false, maxLoads: CONNECTIONS },
  },
  comparesDefaults: true,
  prepare,
  play,
};

async function prepare(stage: Stage): Promise<void> {
  await stage.applications[0]?.tell({ kind: 'warm', keys: KEYS });
  stage.database.reset();
}

async function play(stage: Stage): Promise<Facts> {
  const { database } = stage;
  const ms = acts.reduce((sum, act) => sum + act.ms, 0);
  const perSecond = CALLERS_PER_SECOND / PROCESSES;
  const traffic = stage.tellAll({ kind: 'traffic', perSecond, keys: KEYS, ms });
  const tally = new Tally();
  for (const { says, ms: actMs, act } of acts) {
    await act(stage);
    stage.note(says);
    await watch(stage, actMs, tally);
  }
  await traffic;
  // The last callers have only just begun, and should not count as waiting.
  await pause(REPORT_EVERY_MS);
  tally.add(await stage.tellAll({ kind: 'report' }));
  return {
    callers: tally.answers + tally.errors + tally.waiting,
    answers: tally.answers,
    errors: tally.errors,
    'waiting at the end': tally.waiting,
    'slowest answer, ms': tally.slowestMs,
    'queries at once, at most': database.mostAtOnce,
    'database queries': database.queries,
  };
}

/** Collects the results of `ms`. */
async function watch(stage: Stage, ms: number, tally: Tally): Promise<void> {
  const endMs = performance.now() + ms;
  const act = new Tally();
  while (performance.now() < endMs) {
    await pause(Math.min(REPORT_EVERY_MS, endMs - performance.now()));
    const report = await stage.tellAll({ kind: 'report' });
    tally.add(report);
    act.add(report);
    stage.figure('slowest answer', seconds(report.slowestMs));
    stage.figure('errors', String(tally.errors));
  }
  const { mostAtOnce } = stage.database;
  stage.note(`${act.answers} answers, ${act.errors} errors${act.kinds}, ${mostAtOnce} concurrent queries`);
}

class Tally {
  answers = 0;
  errors = 0;
  waiting = 0;
  slowestMs = 0;
  readonly #kinds = new Set<string>();

  add(report: Outcome): void {
    this.answers += report.answers;
    this.errors += errorsOf(report);
    this.waiting = report.waiting;
    this.slowestMs = Math.max(this.slowestMs, report.slowestMs);
    for (const kind of Object.keys(report.errors)) this.#kinds.add(kind);
  }

  get kinds(): string {
    return this.#kinds.size === 0 ? '' : ` (${[...this.#kinds].join(', ')})`;
  }
}
