/**
 * Brings all rows to the state of a server that has been busy for a long time:
 *
 *   1. Every key is read once, which fills the cache server.
 *   2. The workload runs with extra deletes. V8 optimizes a function after a number of calls, so with one delete in
 *      50 requests, the code for deletes and loads would need 250,000 requests.
 *   3. If the values fit into a local cache, each key is read a few times, so that the cache gets the unpopular ones too.
 *   4. Each row runs its workload at full speed for about a second. A key becomes hot only at such a rate, but then
 *      stays hot at the lower rate of a row that takes turns.
 *
 * Nothing is measured, so two rows run at once, on both cores. All rows advance in small steps, so none is idle for long.
 */
import type { Deployment } from './deployment.js';
import {
  during,
  READS_PER_REQUEST,
  type Requests,
  revisits,
  sweep,
  take,
  withExtraDeletes,
} from './workload.js';

const STEP_REQUESTS = 200;
/** The default near cache keeps the working set only after about two seconds of steady traffic. */
const MIN_COMPILE_MS = 3000;
const FULL_SPEED = { turns: 3, seconds: 0.3 };

/** With 0 requests, the keys are only read once. */
export async function warmUp(rows: readonly Deployment[], requests: number): Promise<void> {
  const { keys, workload, applicationCore, otherCore } = rows[0].setting;
  for (const row of rows) row.pinApplications(applicationCore, otherCore);
  await runAll(rows, keys.count / READS_PER_REQUEST, () => sweep(keys));
  if (requests > 0) {
    // With large values, a request takes longer, and deletes matter less.
    const compiling = requests / Math.sqrt(workload.valueKb);
    await runAll(rows, compiling, (row) => withExtraDeletes(keys, row.requests), MIN_COMPILE_MS);
    if (!workload.isUniform && workload.valueKb === 1)
      await runAll(rows, Math.min(requests, keys.count * workload.processes), () => revisits(keys));
    for (const row of rows) await runAtFullSpeed(row, rows);
  }
  for (const row of rows) row.pinApplications(applicationCore);
}

async function runAtFullSpeed(row: Deployment, all: readonly Deployment[]): Promise<void> {
  for (let turn = 0; turn < FULL_SPEED.turns; turn++) {
    await row.load.run(during(FULL_SPEED.seconds, row.requests));
    await runAll(all, STEP_REQUESTS, ({ requests }) => requests);
  }
}

/** Sends each row at least `count` requests, for at least `minMs`. */
async function runAll(
  rows: readonly Deployment[],
  count: number,
  requestsOf: (row: Deployment) => Requests,
  minMs = 0,
): Promise<void> {
  const endMs = performance.now() + minMs;
  const sources = rows.map(requestsOf);
  for (let sent = 0; sent < count || performance.now() < endMs; sent += STEP_REQUESTS) {
    // With more rows at once, reads would miss their deadlines.
    const waiting = rows.entries();
    const work = async (): Promise<void> => {
      for (const [i, { load }] of waiting) await load.run(take(STEP_REQUESTS, sources[i]));
    };
    await Promise.all([work(), work()]);
  }
}
