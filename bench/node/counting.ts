/**
 * Scenario `counting`: what counting hot keys adds to the CPU of a node, for uniform GETs.
 *
 * Two nodes take turns, one of which counts. Two processes differ by more than counting costs, so they swap their roles
 * within each round, and the result of the round is the geometric mean of both ratios.
 */
import { AdminClient } from '../load/admin-client.js';
import { markdownTable } from '../results.js';
import { ratioSpread, type Spread, spread } from '../statistics.js';
import { fillAll, HEADLINE_BYTES, keysFor, MAX_MEMORY_BYTES, runLoad, SETTLING_S } from './cpu.js';
import type { NodeBenchOptions } from './options.js';
import type { Progress } from './progress.js';
import { type RunningServer, startServer, thisBuild } from './servers.js';

export interface CountingFigures {
  readonly pipeline: number;
  /** CPU per GET with counting, divided by that without. */
  readonly ratio: Spread;
}

const ROUNDS = 6;
const MEASURED_S = 3;
/** A node that begins to count records more commands at first. */
const WARM_UP_S = 0.3;
const DEFAULT_TOP_K = '20';

export async function runCounting(options: NodeBenchOptions, progress: Progress): Promise<CountingFigures[]> {
  const contender = thisBuild(options.nodeArguments);
  const start = { core: options.serverCore, maxMemoryBytes: MAX_MEMORY_BYTES };
  const [a, b] = [await startServer(contender, start), await startServer(contender, start)];
  await fillAll([a, b], HEADLINE_BYTES, keysFor(HEADLINE_BYTES, options), 0, options);
  const figures: CountingFigures[] = [];
  for (const pipeline of options.pipelines) {
    const load = { traffic: 'get', pipeline, valueBytes: HEADLINE_BYTES, lifetimes: false } as const;
    await runLoad([a, b], load, SETTLING_S, 0, options);
    const ratioOf = async (counting: RunningServer, other: RunningServer): Promise<number> => {
      await setTopK(counting, DEFAULT_TOP_K);
      await setTopK(other, '0');
      const [on, off] = await runLoad(
        [counting, other],
        load,
        WARM_UP_S,
        (options.seconds ?? MEASURED_S) / 2,
        options,
      );
      return ratioSpread(on.cpuUsPerOperation, off.cpuUsPerOperation).median;
    };
    const ratios: number[] = [];
    for (let round = 1; round <= (options.rounds ?? ROUNDS); round++) {
      progress.note(`round ${round}: counting, pipeline ${pipeline}`);
      ratios.push(Math.sqrt((await ratioOf(a, b)) * (await ratioOf(b, a))));
    }
    const ratio = spread(ratios);
    progress.line(`counting, pipeline ${pipeline}: ${addedText(ratio)}`);
    figures.push({ pipeline, ratio });
  }
  for (const server of [a, b]) await server.stop();
  return figures;
}

export function countingTable(figures: readonly CountingFigures[]): string {
  return markdownTable(
    ['pipeline', ...figures.map(({ pipeline }) => String(pipeline))],
    [['added CPU: median (range of the rounds)', ...figures.map(({ ratio }) => addedText(ratio))]],
  );
}

function addedText({ min, median, max }: Spread): string {
  const percent = (ratio: number): string => (100 * (ratio - 1)).toFixed(1);
  return `${percent(median)} % (${percent(min)} to ${percent(max)})`;
}

async function setTopK({ port }: RunningServer, count: string): Promise<void> {
  const client = await AdminClient.connect(port);
  await client.call('CONFIG', 'SET', 'hotkeys-top-k', count);
  client.close();
}
