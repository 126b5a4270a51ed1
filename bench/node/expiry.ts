/**
 * Scenario `expiry`: how many expired keys stay in memory, and the CPU time to remove them.
 *
 * For two minutes, 10,000 SETs a second write new keys with lifetimes of 1 s to 60 s. After the first minute as many
 * keys expire as are written, and about 305,000 are alive. The cost of expiry is the CPU time of the second minute,
 * less that of a control run in which nothing expires. Each server needs less than a tenth of the core, so all runs take
 * place at the same time.
 */
import { type LifetimeSample, runLifetimeStream } from '../load/lifetime-stream.js';
import { type Spread, spread } from '../statistics.js';
import type { NodeBenchOptions } from './options.js';
import type { Progress } from './progress.js';
import { type Contender, type RunningServer, startServer } from './servers.js';

export interface ExpiryFigures {
  readonly server: string;
  readonly perSecond: number;
  /** After the first minute. */
  readonly deadShare: Spread;
  /** Most expired keys in memory after the stream, as a share of the keys that were alive during it. */
  readonly quietDeadShare: number;
  readonly alive: Spread;
  /** Share of a core. */
  readonly cpuShare: number;
  readonly controlCpuShare: number;
  readonly price: number;
}

const MAX_MEMORY_BYTES = 2 * 1024 ** 3;
const PER_SECOND = 10_000;
const LEAST_LIFETIME_MS = 1000;
const MOST_LIFETIME_MS = 60_000;
const HOUR_MS = 3_600_000;
const STEADY_AFTER_S = 60;
const STREAM_S = 120;
const QUIET_S = 30;

export async function runExpiry(
  all: readonly Contender[],
  options: NodeBenchOptions,
  progress: Progress,
): Promise<ExpiryFigures[]> {
  const contenders = all.filter((one) => one.dialect === 'resp');
  // The servers start one after the other, because a start takes the whole core.
  const start = { core: options.serverCore, maxMemoryBytes: MAX_MEMORY_BYTES };
  const pairs: (readonly [measured: RunningServer, control: RunningServer])[] = [];
  for (const contender of contenders)
    pairs.push([await startServer(contender, start), await startServer(contender, start)]);
  const figures = await Promise.all(
    pairs.map(async ([measured, control]) => {
      const samples = await Promise.all([
        streamTo(measured, options, 0, QUIET_S),
        streamTo(control, options, HOUR_MS, 0),
      ]);
      return summarize(measured.contender.name, ...samples);
    }),
  );
  for (const figure of figures) progress.expiry(figure);
  return figures;
}

async function streamTo(
  server: RunningServer,
  options: NodeBenchOptions,
  longerMs: number,
  quietS: number,
): Promise<LifetimeSample[]> {
  const samples = await runLifetimeStream(options.loadCore, {
    port: server.port,
    serverPid: server.pid,
    perSecond: PER_SECOND,
    streamS: STREAM_S,
    quietS,
    leastLifetimeMs: LEAST_LIFETIME_MS + longerMs,
    mostLifetimeMs: MOST_LIFETIME_MS + longerMs,
    valueBytes: 64,
    seed: 5,
  });
  await server.stop();
  return samples;
}

function summarize(server: string, samples: LifetimeSample[], control: LifetimeSample[]): ExpiryFigures {
  const steady = steadySamples(samples);
  const dead = (sample: LifetimeSample): number => Math.max(0, sample.resident - sample.alive);
  const population = spread(steady.map((sample) => sample.alive));
  const cpuShare = cpuShareOf(steady);
  const controlCpuShare = cpuShareOf(steadySamples(control));
  return {
    server,
    perSecond: PER_SECOND,
    deadShare: spread(steady.map((sample) => dead(sample) / sample.resident)),
    quietDeadShare: Math.max(...samples.filter((sample) => sample.quiet).map(dead)) / population.median,
    alive: population,
    cpuShare,
    controlCpuShare,
    price: cpuShare - controlCpuShare,
  };
}

function steadySamples(samples: LifetimeSample[]): LifetimeSample[] {
  return samples.filter((sample) => sample.atS > STEADY_AFTER_S && !sample.quiet);
}

function cpuShareOf(samples: LifetimeSample[]): number {
  const first = samples[0] as LifetimeSample;
  const last = samples.at(-1) as LifetimeSample;
  return (last.serverCpuMs - first.serverCpuMs) / 1000 / (last.atS - first.atS);
}
