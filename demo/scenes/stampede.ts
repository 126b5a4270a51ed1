/** Scene `stampede`: many callers want a key that is not cached, and its query is slow. */
import { errorsOf, type Facts, pause, type Scene, seconds } from './scene.js';
import type { Stage } from './stage.js';

const PROCESSES = 8;
const CALLERS = 200;
const QUERY_MS = 300;
const KEYS = 3;
const PAUSE_MS = 1_000;

export const stampede: Scene = {
  title: 'A cache stampede',
  story: `${PROCESSES} processes with ${CALLERS} callers each read the same key at the same time. The key is not
cached, and its database query takes ${QUERY_MS} ms. This is repeated for ${KEYS} keys.`,
  stage: {
    processes: PROCESSES,
    database: { queryMs: QUERY_MS, connections: Number.POSITIVE_INFINITY },
    reader: { lifetimeMs: 60_000, near: true, maxLoads: 100 },
  },
  play,
};

async function play(stage: Stage): Promise<Facts> {
  const { database } = stage;
  const total = { answers: 0, errors: 0, slowestMs: 0 };
  for (let number = 1; number <= KEYS; number++) {
    const before = database.queries;
    stage.note(`key ${number}: ${PROCESSES * CALLERS} callers read it`);
    const outcome = await stage.tellAll({ kind: 'burst', key: `product:${number}`, callers: CALLERS });
    total.answers += outcome.answers;
    total.errors += errorsOf(outcome);
    total.slowestMs = Math.max(total.slowestMs, outcome.slowestMs);
    stage.note(
      `all callers have an answer after ${seconds(outcome.slowestMs)}; database queries: ${database.queries - before}`,
    );
    await pause(PAUSE_MS);
  }
  return {
    'keys that were cold': KEYS,
    'database queries': database.queries,
    'queries at once, at most': database.mostAtOnce,
    answers: total.answers,
    errors: total.errors,
    'slowest answer, ms': total.slowestMs,
  };
}
