/** The application's CPU time with a tracked pool, compared with a plain pool and `dependsOn`. Two processes take turns. */
import { startScript, stopChild } from '../processes.js';
import { median, ratioSpread } from '../statistics.js';
import type { Deployment } from './deployment.js';
import type { PostgresBenchOptions } from './main.js';
import { numberText, type Table } from './rounds.js';
import type { Task } from './tracking-process.js';

const WARM_UP_PAIRS = 50;
const PAIRS_PER_ROUND = 15;
const CASES: readonly (readonly [call: Task['call'], atOnce: number])[] = [
  ['hit', 1],
  ['miss of one row', 1],
  ['miss of one row', 50],
  ['miss of a join', 1],
  ['miss of a join', 50],
  ['query outside of loaders', 1],
  ['query beside a running loader', 1],
];

export async function measureTracking(
  [deployment]: readonly Deployment[],
  { rounds }: PostgresBenchOptions,
): Promise<Table> {
  const script = new URL('./tracking-process.js', import.meta.url);
  // These two processes are the reader and the spare, so that the measured ones are not.
  await deployment.scaleTo(2);
  await deployment.find('spare');
  const rows: string[][] = [];
  for (const [call, atOnce] of CASES) {
    const task = { ...deployment.connections(undefined), call, atOnce };
    const processes = await Promise.all(
      [false, true].map((isTracked) => startScript(script, { ...task, isTracked })),
    );
    const turns: number[][] = [[], []];
    for (let pair = 0; pair < WARM_UP_PAIRS + rounds * PAIRS_PER_ROUND; pair++)
      for (const [at, { ask }] of processes.entries()) turns[at].push((await ask('turn')) as number);
    await Promise.all(processes.map(({ child }) => stopChild(child, 0)));
    const [plain, tracked] = turns.map((all) => all.slice(WARM_UP_PAIRS));
    const cells = [median(plain), median(tracked), ratioSpread(tracked, plain).median];
    rows.push([
      atOnce === 1 ? call : `${call}, ${atOnce} at a time`,
      ...cells.map((cell) => numberText(cell, 2)),
    ]);
  }
  return { head: ['', 'plain pool, µs', 'tracked pool, µs', 'ratio'], rows };
}
