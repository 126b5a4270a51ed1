/** Measures the two situations in which the life of an application process matters, and not its steady state. */
import { sleep } from '../processes.js';
import type { Deployment } from './deployment.js';
import { Meter, type Sample } from './turns.js';
import { sweep, take, traffic } from './workload.js';

/** The process that is killed gets 10,000 reads per second for 5 s. */
const BEFORE_KILL = { steps: 500, stepMs: 10, requestsPerStep: 33 };
const DELETES_AFTER_KILL = 200;
const SHORT_LIFE_REQUESTS = 300;
export const SHORT_LIVES = 5;

/** Kills one of two processes after steady reads, and at once sends deletes to the other. The sample covers the deletes. */
export async function measureKill(row: Deployment): Promise<Sample> {
  const { keys, workload } = row.setting;
  const victim = await row.connectTo(0, workload.connections);
  const survivor = await row.connectTo(1, DELETES_AFTER_KILL);
  await survivor.run(sweep(keys));
  const reads = traffic(keys, 0);
  const startMs = performance.now();
  for (let step = 1; step <= BEFORE_KILL.steps; step++) {
    await victim.run(take(BEFORE_KILL.requestsPerStep, reads));
    await sleep(Math.max(0, startMs + step * BEFORE_KILL.stepMs - performance.now()));
  }
  await row.ask('counts');
  row.killFirstApplication();
  const meter = new Meter(row);
  await meter.measure((tally) => survivor.run(take(DELETES_AFTER_KILL, traffic(keys, 1)), tally));
  return meter.read();
}

/** Starts a new process, and sends it a few requests. The sample includes the CPU time of its start. */
export async function measureShortLife(row: Deployment): Promise<Sample> {
  const before = { ...row.cpu(), applicationMs: 0, helperMs: 0 };
  await row.startApplications();
  row.pinApplications(row.setting.applicationCore);
  const meter = new Meter(row);
  await meter.measure((tally) => row.load.run(take(SHORT_LIFE_REQUESTS, row.requests), tally), before);
  return meter.read();
}
