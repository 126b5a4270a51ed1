/**
 * Scenario `eviction`: the CPU time of a node with S3-FIFO, compared with LRU.
 *
 * A node with each policy takes turns. Two processes of the same build differ by several percent, so each round starts
 * new ones.
 */
import { markdownTable } from '../results.js';
import { type Estimate, estimateMean, ratioSpread } from '../statistics.js';
import { fillAll, HEADLINE_BYTES, runLoad } from './cpu.js';
import type { NodeBenchOptions } from './options.js';
import { addedCpuText } from './overhead.js';
import type { Progress } from './progress.js';
import { startServer, thisBuild } from './servers.js';

export interface EvictionFigures {
  readonly load: string;
  /** CPU per request with S3-FIFO, divided by that with LRU. */
  readonly s3fifo: Estimate;
}

const ROUNDS = 8;
const MEASURED_S = 1;
const PIPELINE = 64;
/** This holds about 1.2 million keys. */
const MAX_MEMORY_BYTES = 128 * 2 ** 20;
const STORED_KEYS = 1_000_000;

const loads = [
  { name: 'GET, 100,000 keys', traffic: 'get', entries: 100_000, warmUpS: 0.7 },
  { name: 'GET, 1,000,000 keys', traffic: 'get', entries: STORED_KEYS, warmUpS: 0.3 },
  // The warm-up replaces all keys, after which each write evicts one.
  { name: 'SET that evicts', traffic: 'set', entries: 1_000_000_000, warmUpS: 2 },
] as const;

export async function runEviction(options: NodeBenchOptions, progress: Progress): Promise<EvictionFigures[]> {
  const contender = thisBuild(options.nodeArguments);
  const start = { core: options.serverCore, maxMemoryBytes: MAX_MEMORY_BYTES };
  const ratios = loads.map((): number[] => []);
  for (let round = 1; round <= (options.rounds ?? ROUNDS); round++) {
    progress.note(`round ${round}: eviction`);
    const servers = [
      await startServer(contender, start),
      await startServer(contender, { ...start, serverArguments: ['--eviction', 's3fifo'] }),
    ];
    await fillAll(servers, HEADLINE_BYTES, STORED_KEYS, 0, options);
    for (const [i, { traffic, entries, warmUpS }] of loads.entries()) {
      const load = { traffic, pipeline: PIPELINE, valueBytes: HEADLINE_BYTES, lifetimes: false };
      const results = await runLoad(servers, load, warmUpS, options.seconds ?? MEASURED_S, {
        ...options,
        entries,
      });
      const [lru, s3fifo] = results.map(({ cpuUsPerOperation }) => cpuUsPerOperation);
      ratios[i].push(ratioSpread(s3fifo, lru).median);
    }
    for (const server of servers) await server.stop();
  }
  const figures = loads.map(({ name }, i) => ({ load: name, s3fifo: estimateMean(ratios[i]) }));
  progress.line(evictionTable(figures));
  return figures;
}

export function evictionTable(figures: readonly EvictionFigures[]): string {
  return markdownTable(
    ['added CPU, with its 95 % confidence interval', 'S3-FIFO'],
    figures.map(({ load, s3fifo }) => [load, addedCpuText(s3fifo)]),
  );
}
