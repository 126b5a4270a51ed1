/** A process that runs one workload with one library. Each message asks for a turn, and is answered with its cost. */
import { once } from 'node:events';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { Zipf } from '../load/zipf.js';
import { SeededRandom } from '../random.js';
import { ZIPF_EXPONENT } from '../web/workload.js';
import { type Calls, IDS, type PlainClient, type WorkloadName, workloads } from './workloads.js';

export interface Setup {
  readonly workload: WorkloadName;
  readonly url: string;
  readonly isByHand: boolean;
  readonly callers: number;
}

/** A turn lasts until it has reached both numbers. */
export interface Turn {
  readonly ms: number;
  readonly requests: number;
}

export interface Cost {
  readonly requests: number;
  /** The CPU time of this process since it started, so that work between the turns counts too. */
  readonly cpuUs: number;
}

const [setup] = (await once(process, 'message')) as [Setup];
process.on('disconnect', () => process.exit());
const workload = workloads[setup.workload];
const { ids = IDS, invalidateEvery = 50 } = workload;
const zipf = new Zipf(ids, ZIPF_EXPONENT, new SeededRandom(1));
const calls = await open();
let requests = 0;

async function open(): Promise<Calls> {
  if (!setup.isByHand) return workload.nuthatch(setup.url);
  const { createClient } = await import('redis');
  // The default timeout costs a timer for each command.
  const client = await createClient({ url: setup.url, RESP: 3, commandOptions: { timeout: 0 } }).connect();
  return workload.byHand(client as PlainClient);
}

async function call(endMs: number, endRequests: number): Promise<void> {
  while (requests < endRequests || performance.now() < endMs) {
    const id = zipf.rank();
    if (++requests % invalidateEvery === 0) await calls.invalidate(id);
    await calls.read(id);
    // Each request of a server begins in a new iteration of the event loop.
    await nextIteration();
  }
}

process.on('message', async (turn: Turn) => {
  const [endMs, endRequests] = [performance.now() + turn.ms, requests + turn.requests];
  await Promise.all(Array.from({ length: setup.callers }, () => call(endMs, endRequests)));
  const { user, system } = process.cpuUsage();
  process.send?.({ requests, cpuUs: user + system } satisfies Cost);
});
process.send?.('ready');
