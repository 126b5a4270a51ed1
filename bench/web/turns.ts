/**
 * Measures one round. The speed of a virtual machine changes from second to second, so the rows take short turns:
 *
 *   Map, node-redis, Nuthatch, Map, node-redis, Nuthatch ...
 *
 * A row is charged only for the CPU time of its own turns. Its timers and heartbeats also run while it waits, but a busy
 * server would spread their cost over many times as many requests.
 */
import type { Profiler } from 'node:inspector';
import { median, sum } from '../statistics.js';
import type { Counts } from './application-process.js';
import type { CpuTimes, Deployment } from './deployment.js';
import { Tally } from './http-load.js';
import { during } from './workload.js';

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
  /** How busy the load generator and the servers kept their core. Near 1, they limit the results. */
  readonly otherCoreShare: number;
  /** The median duration of a delete. It is NaN if there was none. */
  readonly deleteMs: number;
  /** The share of the deletes that took longer than `SLOW_DELETE_MS`. */
  readonly slowDeleteShare: number;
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
    for (const [i, { load, requests }] of rows.entries())
      await meters[i].measure((tally) => load.run(during(seconds / turns, requests), tally));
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
  readonly #ms = { elapsed: 0, application: 0, helper: 0, server: 0, postgres: 0, generator: 0 };

  constructor(row: Deployment) {
    this.#row = row;
  }

  /** Runs a turn, and charges the row for its CPU time beyond `before`. */
  async measure(turn: (tally: Tally) => Promise<unknown>, before: CpuTimes = this.#row.cpu()): Promise<void> {
    const [startMs, usage] = [performance.now(), process.cpuUsage()];
    await turn(this.#tally);
    this.#ms.elapsed += performance.now() - startMs;
    this.#ms.generator += sum(Object.values(process.cpuUsage(usage))) / 1000;
    const after = this.#row.cpu();
    this.#ms.application += after.applicationMs - before.applicationMs;
    this.#ms.helper += after.helperMs - before.helperMs;
    this.#ms.postgres += after.postgresMs - before.postgresMs;
    this.#ms.server += after.serverMs - before.serverMs;
  }

  async read(): Promise<Sample> {
    const counts = await this.#row.ask<Counts>('counts');
    const { requests, staleReads, deletesMs } = this.#tally;
    const { elapsed, application, helper, server, postgres, generator } = this.#ms;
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
      otherCoreShare: (generator + server + postgres) / elapsed,
      deleteMs: median(deletesMs),
      slowDeleteShare: deletesMs.filter((ms) => ms > SLOW_DELETE_MS).length / deletesMs.length,
      longestPauseMs: Math.max(...counts.map(({ longestPauseMs }) => longestPauseMs)),
    };
  }
}
