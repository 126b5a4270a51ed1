/**
 * Runs the turn of one row. The speed of a virtual machine changes from second to second, so the row alternates in
 * slices of 100 ms with the two rows that it is compared with:
 *
 *   row, node-redis, row, Map, row, node-redis, row, Map ...
 *
 * All rows cannot alternate in this way, because caches depend on time. Local values expire and hot keys cool down while
 * a row waits.
 */
import type { Profiler } from 'node:inspector';
import { LatencyHistogram } from '../load/latency-histogram.js';
import { sum } from '../statistics.js';
import type { Deployment } from './deployment.js';
import { FLOOR, REFERENCE, type RowName } from './rows.js';
import { during, sweep, take } from './workload.js';

/** What one row did in its slices of a turn. CPU times are per request, and shares are relative to one core. */
export interface Sample {
  readonly requests: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly loads: number;
  readonly staleReads: number;
  readonly applicationUs: number;
  readonly serverUs: number;
  readonly applicationShare: number;
  readonly serverShare: number;
  readonly generatorShare: number;
}

export interface Turn extends Sample {
  readonly floor: Sample;
  /** It is undefined if there is no server for node-redis. */
  readonly reference: Sample | undefined;
}

const SLICE_SECONDS = 0.1;
/** During a warm-up, the references get a few requests after each slice of the row, so that they are never idle. */
const WARM_UP_SLICE = { rowRequests: 2000, referenceRequests: 200 };

/**
 * Fills the caches of the rows, and sends each this many requests. The compiler optimizes a function after a number of calls,
 * so a warm-up of a fixed time would be too short on a slow machine.
 */
export async function warmUp(
  rows: readonly Deployment[],
  references: readonly Deployment[],
  requests: number,
): Promise<void> {
  const { rowRequests, referenceRequests } = WARM_UP_SLICE;
  for (const row of rows) await row.load.run(sweep(row.keys));
  for (let left = requests; left > 0; left -= rowRequests) {
    for (const row of rows) await row.load.run(take(Math.min(left, rowRequests), row.requests));
    for (const one of references) await one.load.run(take(referenceRequests, one.requests));
  }
}

export async function measureTurn(
  row: Deployment,
  references: readonly Deployment[],
  seconds: number,
): Promise<Turn> {
  const partners = references.filter((one) => one !== row);
  const order = partners.length === 0 ? [row] : partners.flatMap((partner) => [row, partner]);
  const samples = await alternate(order, seconds);
  const sampleOf = (name: RowName): Sample | undefined => [...samples].find(([one]) => one.row === name)?.[1];
  return {
    ...(samples.get(row) as Sample),
    floor: sampleOf(FLOOR) as Sample,
    reference: sampleOf(REFERENCE),
  };
}

/** Runs a row alone under the profiler, and returns the profile of its first application process. */
export async function profileTurn(
  row: Deployment,
  seconds: number,
): Promise<{ profile: Profiler.Profile; requests: number }> {
  await row.ask('start profile');
  const latencies = new LatencyHistogram();
  await row.load.run(during(seconds, row.requests), latencies);
  const [profile] = await row.ask<Profiler.Profile>('stop profile');
  return { profile, requests: latencies.count };
}

/** Runs a slice of each row in this order, again and again until the time has passed. */
async function alternate(order: readonly Deployment[], seconds: number): Promise<Map<Deployment, Sample>> {
  const meters = new Map<Deployment, Meter>();
  for (const row of new Set(order)) meters.set(row, await startMeter(row));
  const endMs = performance.now() + seconds * 1000;
  do {
    for (const row of order) await meters.get(row)?.runSlice();
  } while (performance.now() < endMs);
  const samples = new Map<Deployment, Sample>();
  for (const [row, meter] of meters) samples.set(row, await meter.read());
  return samples;
}

interface Meter {
  runSlice(): Promise<void>;
  read(): Promise<Sample>;
}

/** A row is also charged for the CPU time that it uses between its slices, such as for garbage collection. */
async function startMeter(row: Deployment): Promise<Meter> {
  const loadsBefore = sum(await row.ask<number>('loads'));
  const before = row.cpu();
  const latencies = new LatencyHistogram();
  let [slicesMs, generatorMs, staleReads] = [0, 0, 0];
  return {
    runSlice: async () => {
      const [startMs, usage] = [performance.now(), process.cpuUsage()];
      staleReads += await row.load.run(during(SLICE_SECONDS, row.requests), latencies);
      generatorMs += sum(Object.values(process.cpuUsage(usage))) / 1000;
      slicesMs += performance.now() - startMs;
    },
    read: async () => {
      const after = row.cpu();
      const applicationMs = after.applicationMs - before.applicationMs;
      const serverMs = after.serverMs - before.serverMs;
      const requests = latencies.count;
      return {
        requests,
        perSecond: (1000 * requests) / slicesMs,
        p50Ms: latencies.percentile(0.5) / 1000,
        p99Ms: latencies.percentile(0.99) / 1000,
        loads: sum(await row.ask<number>('loads')) - loadsBefore,
        staleReads,
        applicationUs: (1000 * applicationMs) / requests,
        serverUs: (1000 * serverMs) / requests,
        applicationShare: applicationMs / slicesMs,
        serverShare: serverMs / slicesMs,
        generatorShare: generatorMs / slicesMs,
      };
    },
  };
}
