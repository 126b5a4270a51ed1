/**
 * Measures the CPU time per SET of a standalone server and of a primary with one replica, first at fixed rates and then
 * at the maximum rate. The servers take turns, so only one of them is under load at a time.
 */
import { waitForInfo } from '../load/admin-client.js';
import { type LoadWindow, runAlternatingLoad } from '../load/alternating-load.js';
import { runOpenLoop } from '../load/open-loop.js';
import { cpuMs } from '../proc.js';
import { sleep } from '../processes.js';
import { markdownTable } from '../results.js';
import { median, ratioSpread, type Spread } from '../statistics.js';
import type { ReplicationBenchOptions } from './options.js';
import { LOAD_CORE, type Servers } from './servers.js';
import { START_DEADLINE_MS } from './shard.js';

export interface WriteFigures {
  readonly traffic: string;
  readonly servers: readonly {
    readonly server: string;
    readonly standaloneUs: number;
    readonly primaryUs: number;
    /** The CPU time of the primary divided by that of the standalone server, for the middle half of the rounds. */
    readonly ratio: Spread;
  }[];
}

interface Server {
  readonly port: number;
  readonly pid: number;
}

const KEYS = 100_000;
const CONNECTIONS = 50;
/** The last writes of a turn reach the replica while the primary is idle. */
const WINDOW: LoadWindow = { loadMs: 100, idleMs: 20 };
/** Warm-up of each load. */
const UNMEASURED_MS = 4000;
/** Time until a load at a fixed rate is stable. */
const LEAD_MS = 1500;
const CUT = 0.25;

export async function runWrites(
  all: readonly Servers[],
  options: ReplicationBenchOptions,
): Promise<WriteFigures[]> {
  const servers: Server[] = [];
  for (const port of all.flatMap(({ standalonePort, port }) => [standalonePort, port])) {
    const info = await waitForInfo(port, () => true, START_DEADLINE_MS);
    servers.push({ port, pid: Number(info.get('process_id')) });
  }
  const figures: WriteFigures[] = [];
  const add = (traffic: string, cpuUs: readonly number[][]): void => {
    const compared = all.map(({ name }, i) => {
      const [standalone, primary] = cpuUs.slice(2 * i);
      const ratio = ratioSpread(primary, standalone, CUT);
      return { server: name, standaloneUs: median(standalone), primaryUs: median(primary), ratio };
    });
    figures.push({ traffic, servers: compared });
    console.log(`Measured SET: ${traffic}`);
  };
  for (const rate of options.rates)
    add(`${rate.toLocaleString('en')} writes per second`, await runAtRate(servers, rate, options));
  for (const pipeline of options.pipelines) {
    const how = pipeline === 1 ? 'without pipelining' : `pipelines of ${pipeline}`;
    add(`Maximum rate, ${how}`, await runAtFullSpeed(servers, pipeline, options));
  }
  return figures;
}

export function writesTable(figures: readonly WriteFigures[]): string {
  return markdownTable(
    ['µs per `SET`: standalone, primary (ratio)', ...figures[0].servers.map(({ server }) => server)],
    figures.map(({ traffic, servers }) => [
      traffic,
      ...servers.map(
        ({ standaloneUs, primaryUs, ratio }) =>
          `${standaloneUs.toFixed(2)}, ${primaryUs.toFixed(2)} (${ratio.median.toFixed(2)})`,
      ),
    ]),
  );
}

/** Returns the CPU time per write in µs, for each server and round. */
async function runAtRate(
  servers: readonly Server[],
  perSecond: number,
  { rounds, seconds, valueBytes }: ReplicationBenchOptions,
): Promise<number[][]> {
  const cpuUs: number[][] = servers.map(() => []);
  for (let round = 0; round <= rounds; round++) {
    for (const [i, server] of servers.entries()) {
      const measureMs = round === 0 ? UNMEASURED_MS : seconds * 1000;
      const us = await runTurn(server, perSecond, valueBytes, measureMs, round);
      if (round > 0) cpuUs[i].push(us);
    }
  }
  return cpuUs;
}

async function runTurn(
  { port, pid }: Server,
  perSecond: number,
  valueBytes: number,
  measureMs: number,
  round: number,
): Promise<number> {
  const seconds = (LEAD_MS + measureMs) / 1000 + 0.5;
  const running = runOpenLoop(LOAD_CORE, {
    ...{ port, perSecond, seconds, valueBytes, connections: CONNECTIONS, seed: round },
    ...{ setShare: 1, readKeys: 1, firstNewKey: KEYS + Math.ceil(round * 2 * seconds * perSecond) },
  });
  await sleep(LEAD_MS);
  const before = { ms: performance.now(), cpuMs: cpuMs(pid) };
  await sleep(measureMs);
  const writes = (perSecond * (performance.now() - before.ms)) / 1000;
  const usedMs = cpuMs(pid) - before.cpuMs;
  const { errors, firstError } = await running;
  if (errors > 0) throw new Error(`${errors} errors, the first: ${firstError}`);
  return (usedMs * 1000) / writes;
}

/** Returns the CPU time per write in µs, for each server and window. */
async function runAtFullSpeed(
  servers: readonly Server[],
  pipeline: number,
  { valueBytes, rounds, seconds }: ReplicationBenchOptions,
): Promise<number[][]> {
  const results = await runAlternatingLoad(LOAD_CORE, {
    servers: servers.map(({ port, pid }) => ({ dialect: 'resp', port, pid })),
    ...{ connections: CONNECTIONS, traffic: 'set', pipeline, valueBytes, keys: KEYS, mortalKeys: 0 },
    window: WINDOW,
    warmUpRounds: UNMEASURED_MS / WINDOW.loadMs,
    rounds: Math.ceil((rounds * seconds * 1000) / WINDOW.loadMs),
  });
  return results.map(({ errors, firstError, cpuUsPerOperation }) => {
    if (errors > 0) throw new Error(`${errors} errors, the first: ${firstError}`);
    return [...cpuUsPerOperation];
  });
}
