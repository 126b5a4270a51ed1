/**
 * Measures one round. The speed of a virtual machine changes from second to second, so the rows take short turns:
 *
 *   Map, node-redis, Nuthatch, Map, node-redis, Nuthatch ...
 *
 * A row is charged only for the CPU time of its own turns. Its timers and heartbeats also run while it waits, but a busy
 * server would spread their cost over many times as many requests.
 */
import type { Profiler } from 'node:inspector';
import { sleep } from '../processes.js';
import { median, percentile, sum } from '../statistics.js';
import type { Counts } from './application-process.js';
import type { CpuTimes, Deployment } from './deployment.js';
import { Tally } from './http-load.js';
import { atRate, during, take } from './workload.js';

/** What one row did in a round. CPU times are per request. */
export interface Sample extends Counts {
  readonly requests: number;
  readonly perSecond: number;
  readonly staleReads: number;
  readonly applicationUs: number;
  /** The part of `applicationUs` outside the main threads. */
  readonly helperUs: number;
  readonly serverUs: number;
  readonly postgresUs: number;
  /** How busy the servers kept their core. The load generator is left out, because it polls whenever the core is free. */
  readonly serverShare: number;
  /** The median duration of a delete. It is NaN if there was none. */
  readonly deleteMs: number;
  /** The share of the deletes that took longer than `SLOW_DELETE_MS`. */
  readonly slowDeleteShare: number;
  /** The median and the 99th percentile of latency. They are NaN unless the rate is fixed. */
  readonly latencyMs: number;
  readonly p99Ms: number;
  /** The median duration of a `PING` in the middle of a turn. It is NaN unless the server is at a distance. */
  readonly roundTripMs: number;
}

export const SLOW_DELETE_MS = 200;
const MAX_TURN_SECONDS = 0.1;
/** Every row has a turn within this time, because a near cache adapts to the traffic of each second. */
const MAX_CYCLE_SECONDS = 0.7;

/** Gives each row turns of `seconds` in total, and returns the samples in the order of the rows. */
export async function measureRound(rows: readonly Deployment[], seconds: number): Promise<Sample[]> {
  const turns = Math.ceil(seconds / Math.min(MAX_TURN_SECONDS, MAX_CYCLE_SECONDS / rows.length));
  await Promise.all(rows.map((row) => row.ask('counts')));
  const meters = rows.map((row) => new Meter(row));
  for (let turn = 0; turn < turns; turn++) {
    for (const meter of meters) await meter.takeTurn(seconds / turns);
  }
  return Promise.all(meters.map((meter) => meter.read()));
}

/** Runs a row alone under the profiler, and returns the profile of its first application process. */
export async function profileTurn(
  row: Deployment,
  seconds: number,
): Promise<{ profile: Profiler.Profile; requests: number }> {
  await row.ask('start profile');
  const { requests } = await row.load.run(during(seconds, row.requests));
  const [profile] = await row.ask<Profiler.Profile>('stop profile');
  return { profile, requests: requests / row.setting.workload.processes };
}

/** Adds up the turns of one row. */
export class Meter {
  readonly #row: Deployment;
  readonly #tally = new Tally();
  readonly #roundTripsMs: number[] = [];
  readonly #ms = { elapsed: 0, application: 0, helper: 0, server: 0, postgres: 0 };

  constructor(row: Deployment) {
    this.#row = row;
  }

  /** Runs and measures the workload of the row for this time. */
  async takeTurn(seconds: number): Promise<void> {
    const { load, requests, setting } = this.#row;
    const { perSecond, connections } = setting.workload;
    const { latenciesMs } = this.#tally;
    const earlier = latenciesMs.length;
    const turn = () =>
      perSecond === undefined
        ? during(seconds, requests)
        : atRate(perSecond, take(connections + Math.ceil(seconds * perSecond), requests));
    await Promise.all([this.measure((tally) => load.run(turn(), tally)), this.#pingAfter(seconds / 2)]);
    // A process that has waited for its turn has cold CPU caches and no leases, which would decide the 99th percentile.
    latenciesMs.splice(earlier, connections);
  }

  async #pingAfter(seconds: number): Promise<void> {
    const { pinger } = this.#row;
    if (pinger === undefined) return;
    await sleep(1000 * seconds);
    this.#roundTripsMs.push(await pinger.ping());
  }

  /** Runs a turn, and charges the row for its CPU time beyond `before`. */
  async measure(turn: (tally: Tally) => Promise<unknown>, before: CpuTimes = this.#row.cpu()): Promise<void> {
    const startMs = performance.now();
    await turn(this.#tally);
    this.#ms.elapsed += performance.now() - startMs;
    const after = this.#row.cpu();
    this.#ms.application += after.applicationMs - before.applicationMs;
    this.#ms.helper += after.helperMs - before.helperMs;
    this.#ms.postgres += after.postgresMs - before.postgresMs;
    this.#ms.server += after.serverMs - before.serverMs;
  }

  async read(): Promise<Sample> {
    const counts = await this.#row.ask<Counts>('counts');
    const { requests, staleReads, deletesMs, latenciesMs } = this.#tally;
    const { elapsed, application, helper, server, postgres } = this.#ms;
    return {
      requests,
      perSecond: (1000 * requests) / elapsed,
      loads: sum(counts.map(({ loads }) => loads)),
      nearHits: sum(counts.map(({ nearHits }) => nearHits)),
      staleReads,
      applicationUs: (1000 * application) / requests,
      serverUs: (1000 * server) / requests,
      helperUs: (1000 * helper) / requests,
      postgresUs: (1000 * postgres) / requests,
      serverShare: (server + postgres) / elapsed,
      deleteMs: median(deletesMs),
      slowDeleteShare: deletesMs.filter((ms) => ms > SLOW_DELETE_MS).length / deletesMs.length,
      latencyMs: median(latenciesMs),
      p99Ms: percentile(latenciesMs, 0.99),
      roundTripMs: median(this.#roundTripsMs),
      longestPauseMs: Math.max(...counts.map(({ longestPauseMs }) => longestPauseMs)),
    };
  }
}
