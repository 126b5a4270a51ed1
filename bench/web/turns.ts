/**
 * Runs the turn of one row. The speed of a virtual machine changes from second to second, so the row alternates in
 * slices of 100 ms with the two rows that it is compared with:
 *
 *   every key is read | lead-in | row, node-redis, row, Map, row, node-redis, row, Map ...
 *
 * All rows cannot alternate in this way, because caches depend on time. Local values expire and hot keys cool down while
 * a row waits. For the same reason, a turn begins with a read of every key, and with traffic that is not measured.
 *
 * The applications that take no part in a turn keep running, because a stopped process would lose its read leases. They
 * wait on the core of the load generator, and the results say how much of it they took.
 */
import type { Profiler } from 'node:inspector';
import { LatencyHistogram } from '../load/latency-histogram.js';
import { sum } from '../statistics.js';
import type { Deployment } from './deployment.js';
import type { WebBenchOptions } from './options.js';
import { FLOOR, REFERENCE } from './rows.js';
import { during, sweep } from './workload.js';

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
  readonly waitingRowsShare: number;
  readonly floor: Sample;
  /** It is undefined if node-redis or its server is not installed. */
  readonly reference: Sample | undefined;
}

const SLICE_SECONDS = 0.1;
const MAX_LEAD_IN_SECONDS = 1;

export function measureTurn(
  row: Deployment,
  all: readonly Deployment[],
  options: WebBenchOptions,
): Promise<Turn> {
  const floor = all.find((one) => one.row === FLOOR) as Deployment;
  const reference = all.find((one) => one.row === REFERENCE);
  const partners = all.filter((one) => one !== row && (one === floor || one === reference));
  const order = partners.length === 0 ? [row] : partners.flatMap((partner) => [row, partner]);
  const waiting = all.filter((one) => !order.includes(one));
  const waitingMs = (): number => sum(waiting.flatMap((one) => Object.values(one.cpu())));
  return inTurn(row, partners, options, async () => {
    await alternate(order, Math.min(MAX_LEAD_IN_SECONDS, options.seconds / 4));
    const [waitingBeforeMs, startMs] = [waitingMs(), performance.now()];
    const samples = await alternate(order, options.seconds);
    return {
      ...(samples.get(row) as Sample),
      waitingRowsShare: (waitingMs() - waitingBeforeMs) / (performance.now() - startMs),
      floor: samples.get(floor) as Sample,
      reference: reference && samples.get(reference),
    };
  });
}

/** Runs a row alone under the profiler, and returns the profile of its first application process. */
export function profileTurn(
  row: Deployment,
  seconds: number,
  options: WebBenchOptions,
): Promise<{ profile: Profiler.Profile; requests: number }> {
  return inTurn(row, [], options, async () => {
    await row.load.run(during(MAX_LEAD_IN_SECONDS, row.requests));
    await row.ask('start profile');
    const latencies = new LatencyHistogram();
    await row.load.run(during(seconds, row.requests), latencies);
    const [profile] = await row.ask<Profiler.Profile>('stop profile');
    return { profile, requests: latencies.count };
  });
}

async function inTurn<T>(
  row: Deployment,
  partners: readonly Deployment[],
  { applicationCore, otherCore }: WebBenchOptions,
  work: () => Promise<T>,
): Promise<T> {
  for (const one of [row, ...partners]) one.moveTo(applicationCore);
  for (const one of [row, ...partners]) await one.load.run(sweep(one.keys));
  const result = await work();
  for (const one of [row, ...partners]) one.moveTo(otherCore);
  return result;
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
