/**
 * Brings all rows to the state of a server that has been running for a long time:
 *
 *   1. Every key is read once, which fills the cache server.
 *   2. Half of the requests read spare keys, and delete often. V8 optimizes a function after a number of calls, so with
 *      one delete in 50 requests, the code for deletes and loads would need 250,000 requests.
 *   3. A quarter are those of the workload, but also go through all keys, so that local caches get the unpopular ones.
 *   4. The last quarter are those of the workload.
 *
 * Nothing is measured, so all rows run at once and on both cores. They advance in small steps, so none is ever idle.
 */
import { type Deployment, SPARE_PRODUCTS } from './deployment.js';
import { READS_PER_REQUEST, type Requests, sweep, take, traffic, withSweep } from './workload.js';

const STEP_REQUESTS = 200;
const SPARE_DELETE_EVERY = 4;
/** The default near cache keeps the working set only after about two seconds of steady traffic. */
const MIN_COMPILE_MS = 3000;

export async function warmUp(rows: readonly Deployment[], requests: number): Promise<void> {
  const { keys, workload, applicationCore, otherCore } = rows[0].setting;
  const run = async (count: number, requestsOf: (row: Deployment) => Requests, minMs = 0): Promise<void> => {
    const endMs = performance.now() + minMs;
    const sources = rows.map(requestsOf);
    for (let sent = 0; sent < count || performance.now() < endMs; sent += STEP_REQUESTS)
      await Promise.all(rows.map(({ load }, i) => load.run(take(STEP_REQUESTS, sources[i]))));
  };
  const spare = keys.sequence.map((id) => keys.count + (id % SPARE_PRODUCTS));
  // Large values take longer to read, and fewer of them fill a local cache.
  const quarter = requests / 4 / Math.sqrt(workload.valueKb);

  for (const row of rows) row.pinApplications(applicationCore, otherCore);
  await run(keys.count / READS_PER_REQUEST, () => sweep(keys));
  await run(requests / 2, () => traffic(spare, SPARE_DELETE_EVERY), requests > 0 ? MIN_COMPILE_MS : 0);
  await run(quarter, (row) => withSweep(keys, row.requests));
  await run(quarter, (row) => row.requests);
  for (const row of rows) row.pinApplications(applicationCore);
}
