/**
 * Finds the stalls of a server, which are the periods in which its main thread works without serving requests.
 *
 * A child process sends one PING after another, and reads the CPU time of that thread after each reply. The CPU time
 * between two replies is one stall. Unlike a latency, it leaves out the time in which either process waits for a core. On
 * a virtual machine, that time can be longer than the stalls.
 */
import { AdminClient } from '../load/admin-client.js';
import { answerAsChild, askChild } from '../processes.js';
import { scheduleReader } from '../schedule.js';

export interface StallJob {
  readonly port: number;
  readonly pid: number;
  readonly seconds: number;
}

/** How long a request that arrives at a random time waits for the end of a stall. */
export interface StallWaits {
  readonly p99Ms: number;
  readonly p999Ms: number;
}

const WARM_UP_MS = 300;

export function sampleStalls(core: number, job: StallJob): Promise<StallWaits> {
  return askChild(core, new URL(import.meta.url), job, ['--max-semi-space-size=64']);
}

/**
 * Returns the wait that only `share` of all arrivals within `totalMs` exceed. An arrival waits for longer than w if it
 * falls into a stall, but not into the last w of it.
 */
export function waitExceededBy(share: number, stallsMs: readonly number[], totalMs: number): number {
  const longestFirst = stallsMs.toSorted((a, b) => b - a);
  let sumMs = 0;
  for (const [i, ms] of longestFirst.entries()) {
    sumMs += ms;
    const waitMs = (sumMs - share * totalMs) / (i + 1);
    if (waitMs >= (longestFirst[i + 1] ?? 0)) return waitMs;
  }
  return 0;
}

async function sample({ port, pid, seconds }: StallJob): Promise<StallWaits> {
  const client = await AdminClient.connect(port);
  const readSchedule = scheduleReader(pid);
  const pingFor = async (ms: number): Promise<number[]> => {
    const stallsMs: number[] = [];
    const endMs = performance.now() + ms;
    let lastMs = readSchedule().ranMs;
    while (performance.now() < endMs) {
      await client.call('PING');
      const { ranMs } = readSchedule();
      stallsMs.push(ranMs - lastMs);
      lastMs = ranMs;
    }
    if (lastMs === 0) throw new Error(`The kernel reports no CPU time in /proc/${pid}/schedstat.`);
    return stallsMs;
  };
  await pingFor(WARM_UP_MS);
  const totalMs = 1000 * seconds;
  const stallsMs = await pingFor(totalMs);
  client.close();
  return { p99Ms: waitExceededBy(0.01, stallsMs, totalMs), p999Ms: waitExceededBy(0.001, stallsMs, totalMs) };
}

answerAsChild(import.meta.url, sample);
