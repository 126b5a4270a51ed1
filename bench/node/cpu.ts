/**
 * Scenario `cpu`: CPU time per operation, throughput and latency.
 *
 *   for each value size:   start new processes, fill them (measured separately, three times), warm them up
 *     three rounds:                      each load is measured in each, since noise may last for many seconds
 *       for each pipeline and traffic:   many short windows of load, in which the servers take turns
 *     for 64 bytes:                      the same once more, while a third of the keys have a lifetime
 *
 * CPU per operation is the CPU time of the server, with the kernel's work for it, divided by the answered operations.
 * Unlike requests per second, it hardly depends on the other load of the machine.
 */
import { type AlternatingResult, runAlternatingLoad, SHORT_WINDOW } from '../load/alternating-load.js';
import { runClosedLoop } from '../load/closed-loop.js';
import { LONG_LIFETIME_S, type Traffic } from '../load/requests.js';
import { median, ratioSpread, type Spread, spread } from '../statistics.js';
import type { NodeBenchOptions } from './options.js';
import type { Progress } from './progress.js';
import { type Contender, type RunningServer, startServer } from './servers.js';

interface Load {
  readonly traffic: Traffic;
  readonly pipeline: number;
  readonly valueBytes: number;
  /** Whether a third of the keys have a lifetime. */
  readonly lifetimes: boolean;
}

export interface CpuPoint extends Omit<Load, 'traffic'> {
  readonly traffic: Traffic | 'first fill';
  readonly servers: readonly CpuFigures[];
}

/** Medians of all windows, with the range of the middle half of them. */
export interface CpuFigures {
  readonly server: string;
  readonly cpuUsPerOperation: Spread;
  readonly perSecond: Spread;
  readonly busy: Spread;
  readonly p50Us: number;
  readonly p99Us: number;
  /** CPU per operation of Nuthatch divided by that of this server, per round. Absent for Nuthatch. */
  readonly ourRatio?: Spread;
}

export interface CpuResults {
  readonly points: readonly CpuPoint[];
}

type Measured = Omit<AlternatingResult, 'misses' | 'errors' | 'firstError'>;

/** Leaves the middle half of the windows. */
const CUT = 0.25;
export const MAX_MEMORY_BYTES = 4 * 1024 ** 3;
/** The total size of large values, which is more than any CPU cache holds. */
const LARGE_VALUES_BYTES = 20_000 * 16_384;
/** With larger pipelines on every connection, one batch would take much longer than a window. */
const MAX_PIPELINE_BYTES = 1024 * 1024;
const FILL_ROUNDS = 3;
const FILL_PIPELINE = 16;
export const HEADLINE_BYTES = 64;
const ROUNDS = 3;
/** Load for each server at each point in a round. */
const MEASURED_S = 0.5;
/** Warm-up of new processes, so that the order of the points does not matter. */
const SETTLING_S = 2;
/** Warm-up of a point: V8 compiles the code for its traffic, in the generator too. */
const WARM_UP_S = 0.1;

export async function runCpu(
  contenders: readonly Contender[],
  options: NodeBenchOptions,
  progress: Progress,
): Promise<CpuResults> {
  const points: CpuPoint[] = [];
  const add = (point: CpuPoint): void => {
    points.push(point);
    progress.point(point);
  };
  for (const valueBytes of options.sizes) {
    const isHeadline = valueBytes === HEADLINE_BYTES;
    const { servers, fills } = await startFilled(contenders, valueBytes, options);
    const unusual = { pipeline: FILL_PIPELINE, valueBytes, lifetimes: false };
    add({ ...unusual, traffic: 'first fill', servers: summarize(servers, fills) });
    await runLoad(servers, { ...unusual, traffic: 'mix' }, SETTLING_S, 0, options);
    for (const lifetimes of isHeadline ? [false, true] : [false]) {
      if (lifetimes)
        await fillAll(servers, valueBytes, mortalKeysOf(valueBytes, options), LONG_LIFETIME_S, options);
      const pipelines = options.pipelines.filter(
        (length) => length === 1 || length * valueBytes <= MAX_PIPELINE_BYTES,
      );
      const loads = pipelines.flatMap((pipeline) =>
        options.traffics.map((traffic): Load => ({ traffic, pipeline, valueBytes, lifetimes })),
      );
      const measured = await runRounds(servers, loads, options, progress);
      for (const [load, rounds] of measured) add({ ...load, servers: summarize(servers, rounds) });
    }
    for (const server of servers) await server.stop();
  }
  return { points };
}

/** Starts the servers and fills them with all keys, in several rounds. The servers of the last round keep running. */
async function startFilled(
  contenders: readonly Contender[],
  valueBytes: number,
  options: NodeBenchOptions,
): Promise<{ servers: RunningServer[]; fills: Measured[][] }> {
  const servers: RunningServer[] = [];
  const fills: Measured[][] = [];
  for (let round = 0; round < (options.quick ? 1 : FILL_ROUNDS); round++) {
    for (const server of servers.splice(0)) await server.stop();
    for (const contender of contenders) {
      const start = { core: options.serverCore, maxMemoryBytes: MAX_MEMORY_BYTES };
      servers.push(await startServer(contender, start));
    }
    fills.push(await fillAll(servers, valueBytes, keysFor(valueBytes, options), 0, options));
  }
  return { servers, fills };
}

async function runRounds(
  servers: readonly RunningServer[],
  loads: readonly Load[],
  options: NodeBenchOptions,
  progress: Progress,
): Promise<Map<Load, Measured[][]>> {
  const measured = new Map(loads.map((load) => [load, [] as Measured[][]]));
  for (let round = 1; round <= (options.rounds ?? ROUNDS); round++) {
    for (const [load, rounds] of measured) {
      progress.note(`round ${round}: ${load.traffic}, pipeline ${load.pipeline}, ${load.valueBytes} bytes`);
      rounds.push(await runLoad(servers, load, WARM_UP_S, options.seconds ?? MEASURED_S, options));
    }
  }
  return measured;
}

/** Larger values get fewer keys, such as 20,000 for 16 KB. */
export function keysFor(valueBytes: number, { entries }: NodeBenchOptions): number {
  return entries ?? (valueBytes > 4096 ? Math.ceil(LARGE_VALUES_BYTES / valueBytes) : 100_000);
}

function mortalKeysOf(valueBytes: number, options: NodeBenchOptions): number {
  return Math.round(keysFor(valueBytes, options) / 3);
}

/** Writes the first `keys` keys. */
export async function fillAll(
  servers: readonly RunningServer[],
  valueBytes: number,
  keys: number,
  lifetimeS: number,
  options: NodeBenchOptions,
): Promise<Measured[]> {
  const measured: Measured[] = [];
  for (const server of servers) {
    const result = await runClosedLoop(options.loadCore, {
      dialect: server.contender.dialect,
      port: server.port,
      serverPid: server.pid,
      connections: options.connections,
      pipeline: FILL_PIPELINE,
      valueBytes,
      keys,
      seed: 1,
      work: { kind: 'fill', firstKey: 0, lifetimeS },
    });
    expectNoFaults(server, 'fill', result);
    measured.push({
      cpuUsPerOperation: [result.serverCpuUsPerOperation],
      perSecond: [result.perSecond],
      busy: [result.serverBusy],
      p50Us: result.p50Us,
      p99Us: result.p99Us,
    });
  }
  return measured;
}

export async function runLoad(
  servers: readonly RunningServer[],
  { traffic, pipeline, valueBytes, lifetimes }: Load,
  warmUpS: number,
  measuredS: number,
  options: NodeBenchOptions,
): Promise<AlternatingResult[]> {
  const results = await runAlternatingLoad(options.loadCore, {
    servers: servers.map(({ contender, port, pid }) => ({ dialect: contender.dialect, port, pid })),
    connections: options.connections,
    traffic,
    pipeline,
    valueBytes,
    keys: keysFor(valueBytes, options),
    mortalKeys: lifetimes ? mortalKeysOf(valueBytes, options) : 0,
    warmUpRounds: Math.ceil((warmUpS * 1000) / SHORT_WINDOW.loadMs),
    rounds: Math.ceil((measuredS * 1000) / SHORT_WINDOW.loadMs),
  });
  for (const [index, result] of results.entries()) {
    const load = `${traffic}, pipeline ${pipeline}, ${valueBytes} bytes`;
    expectNoFaults(servers[index] as RunningServer, load, result);
  }
  return results;
}

export function expectNoFaults(
  { contender }: RunningServer,
  load: string,
  { errors, misses, firstError }: Pick<AlternatingResult, 'errors' | 'misses' | 'firstError'>,
): void {
  const about = `${contender.name}, ${load}`;
  if (errors > 0) throw new Error(`${about}: ${errors} error replies, such as: ${firstError}`);
  if (misses > 0)
    throw new Error(
      `${about}: ${misses} GETs missed although all keys were stored, so the result is invalid.`,
    );
}

/** `rounds` have an item for each server. */
function summarize(
  servers: readonly RunningServer[],
  rounds: readonly (readonly Measured[])[],
): CpuFigures[] {
  const all = servers.map((_, index) => joined(rounds.map((round) => round[index] as Measured)));
  const ours = all[servers.findIndex(({ contender }) => contender.ours)];
  return all.map((its, index) => ({
    server: (servers[index] as RunningServer).contender.name,
    cpuUsPerOperation: spread(its.cpuUsPerOperation, CUT),
    perSecond: spread(its.perSecond, CUT),
    busy: spread(its.busy, CUT),
    p50Us: its.p50Us,
    p99Us: its.p99Us,
    ...(ours !== undefined && ours !== its
      ? { ourRatio: ratioSpread(ours.cpuUsPerOperation, its.cpuUsPerOperation, CUT) }
      : {}),
  }));
}

function joined(rounds: readonly Measured[]): Measured {
  return {
    cpuUsPerOperation: rounds.flatMap((round) => round.cpuUsPerOperation),
    perSecond: rounds.flatMap((round) => round.perSecond),
    busy: rounds.flatMap((round) => round.busy),
    p50Us: median(rounds.map((round) => round.p50Us)),
    p99Us: median(rounds.map((round) => round.p99Us)),
  };
}
