/**
 * `npm run bench -- replication`: the cost of a replica for its primary.
 *
 *   per rate and pipeline, round 1: single node, primary   round 2: single node, primary   ...     never both under load
 *
 * The single node and all threads of the primary have one core. The replica shares the other with the load.
 */
import { fileURLToPath } from 'node:url';
import { freePort } from '../../test/harness/ports.js';
import { waitForInfo } from '../load/admin-client.js';
import { type LoadWindow, runAlternatingLoad } from '../load/alternating-load.js';
import { runOpenLoop } from '../load/open-loop.js';
import { cpuMs } from '../proc.js';
import { pin, sleep, spawnPinned, stopChild } from '../processes.js';
import { ratioSpread, type Spread, spread } from '../statistics.js';
import { runDeletes } from './deletes.js';
import { runFirstReads } from './first-reads.js';
import { runFullSync } from './full-sync.js';
import type { ReplicationBenchOptions } from './options.js';

export { help, parseOptions } from './options.js';

const KEYS = 100_000;
const CONNECTIONS = 50;
const SERVER_CORE = 0;
const LOAD_CORE = 1;
/** The last writes of a turn reach the replica while the primary is idle. */
const WINDOW: LoadWindow = { loadMs: 100, idleMs: 20 };
/** Warm-up of each load. */
const UNMEASURED_MS = 4000;
/** Time until a load at a fixed rate is stable. */
const LEAD_MS = 1500;
const START_DEADLINE_MS = 30_000;
/** Ranges are those of the middle half of the rounds. */
const CUT = 0.25;

const program = fileURLToPath(new URL('../../../bin/nuthatch.mjs', import.meta.url));

interface Server {
  readonly name: string;
  readonly port: number;
  /** The process that executes the writes. */
  readonly pid: number;
}

interface Turn {
  readonly cpuUs: number;
  readonly perSecond: number;
}

export async function run(options: ReplicationBenchOptions): Promise<number> {
  const { onlySync, onlyDeletes, fullSyncMib, syncValueBytes } = options;
  if (!onlySync) await runWrites(options);
  if (fullSyncMib > 0 && !onlyDeletes) console.log(await runFullSync(program, fullSyncMib, syncValueBytes));
  return 0;
}

async function runWrites(options: ReplicationBenchOptions): Promise<void> {
  const [lonePort, clusterPort] = [await freePort(), await freePort()];
  const children = [
    spawnPinned(
      undefined,
      process.execPath,
      [program, 'start', '--port', `${lonePort}`, '--max-memory', '1gb', '--log-level', 'warn'],
      { stdio: 'ignore' },
    ),
    spawnPinned(
      undefined,
      process.execPath,
      [
        ...[program, 'up', '--no-dashboard', '--shards', '1', '--replicas', '1'],
        ...['--port', `${clusterPort}`, '--free-ports', '--max-memory', '1gb'],
      ],
      { stdio: 'ignore' },
    ),
  ];
  try {
    const servers = [
      await untilReady('standalone', lonePort, () => true),
      await untilReady(
        'primary',
        clusterPort,
        (info) => info.get('role') === 'master' && /state=online/.test(info.get('slave0') ?? ''),
      ),
    ] as const;
    for (const { pid } of servers) pin(pid, SERVER_CORE);
    pin(
      (await untilReady('replica', clusterPort + 1, (info) => info.get('role') === 'slave')).pid,
      LOAD_CORE,
    );
    if (!options.onlyDeletes) await runSets(servers, options);
    console.log(await runDeletes(clusterPort, options.rounds, SERVER_CORE, LOAD_CORE));
  } finally {
    for (const child of children) await stopChild(child);
  }
}

async function runSets(servers: readonly Server[], options: ReplicationBenchOptions): Promise<void> {
  if (options.firstReads) await runFirstReads(servers[1].port, (line) => console.log(line));
  for (const rate of options.rates) {
    const turns = await measure(servers, options, (server, ms, round) =>
      runAtRate(server, rate, options.valueBytes, ms, round),
    );
    report(`${rate} per second`, turns);
  }
  for (const pipeline of options.pipelines)
    report(`pipeline ${pipeline}`, await runAtFullSpeed(servers, pipeline, options));
}

/** Waits until INFO reports the expected state. */
async function untilReady(
  name: string,
  port: number,
  isReady: (info: ReadonlyMap<string, string>) => boolean,
): Promise<Server> {
  const info = await waitForInfo(port, isReady, START_DEADLINE_MS);
  return { name, port, pid: Number(info.get('process_id')) };
}

/** Runs the turns of each server, in rounds. */
async function measure(
  servers: readonly Server[],
  { rounds, seconds }: ReplicationBenchOptions,
  runTurn: (server: Server, measureMs: number, round: number) => Promise<Turn>,
): Promise<Turn[][]> {
  const turns: Turn[][] = servers.map(() => []);
  for (let round = 0; round <= rounds; round++) {
    for (const [i, server] of servers.entries()) {
      const measureMs = round === 0 ? UNMEASURED_MS : seconds * 1000;
      const turn = await runTurn(server, measureMs, round);
      if (round > 0) turns[i]?.push(turn);
    }
  }
  return turns;
}

async function runAtRate(
  { port, pid }: Server,
  perSecond: number,
  valueBytes: number,
  measureMs: number,
  round: number,
): Promise<Turn> {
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
  const { errors, firstError, perSecond: reached } = await running;
  if (errors > 0) throw new Error(`${errors} errors, the first: ${firstError}`);
  return { cpuUs: (usedMs * 1000) / writes, perSecond: reached };
}

async function runAtFullSpeed(
  servers: readonly Server[],
  pipeline: number,
  { valueBytes, rounds, seconds }: ReplicationBenchOptions,
): Promise<Turn[][]> {
  const results = await runAlternatingLoad(LOAD_CORE, {
    servers: servers.map(({ port, pid }) => ({ dialect: 'resp', port, pid })),
    ...{ connections: CONNECTIONS, traffic: 'set', pipeline, valueBytes, keys: KEYS, mortalKeys: 0 },
    window: WINDOW,
    warmUpRounds: UNMEASURED_MS / WINDOW.loadMs,
    rounds: Math.ceil((rounds * seconds * 1000) / WINDOW.loadMs),
  });
  return results.map(({ errors, firstError, cpuUsPerOperation, perSecond }) => {
    if (errors > 0) throw new Error(`${errors} errors, the first: ${firstError}`);
    return cpuUsPerOperation.map((cpuUs, round) => ({ cpuUs, perSecond: perSecond[round] }));
  });
}

function report(what: string, [lone = [], primary = []]: readonly Turn[][]): void {
  const cpu = (turns: readonly Turn[]): number[] => turns.map(({ cpuUs }) => cpuUs);
  console.log(
    [
      `SET, ${what}:`,
      `standalone ${us(spread(cpu(lone)))}, primary ${us(spread(cpu(primary)))}, ratio ${times(ratioSpread(cpu(primary), cpu(lone), CUT))};`,
      `${thousands(lone)} and ${thousands(primary)} thousand writes/s`,
    ].join(' '),
  );
}

function us({ median }: Spread): string {
  return `${median.toFixed(2)} us`;
}

function times({ min, median, max }: Spread): string {
  return `${median.toFixed(2)} (${min.toFixed(2)}-${max.toFixed(2)})`;
}

function thousands(turns: readonly Turn[]): string {
  return (spread(turns.map(({ perSecond }) => perSecond)).median / 1000).toFixed(0);
}
