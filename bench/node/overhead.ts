/**
 * Scenario `overhead`: what monitoring and a key pattern add to the CPU time of GET and SET.
 *
 * One node for each setup takes turns with a plain node. Two processes of the same build differ by several percent, so
 * each round starts new ones, and the result is the mean of the rounds. A scrape falls into only one turn in fifty, so a
 * round compares the total CPU time of its turns, and not their median.
 */
import { writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { eventually } from '../../test/harness/eventually.js';
import { fetchPage } from '../../test/harness/http-pages.js';
import { freePort } from '../../test/harness/ports.js';
import type { AlternatingResult } from '../load/alternating-load.js';
import { removeDirectory, spawnPinned, stopChild, temporaryDirectory } from '../processes.js';
import { markdownTable } from '../results.js';
import { type Estimate, estimateMean } from '../statistics.js';
import { fillAll, HEADLINE_BYTES, keysFor, MAX_MEMORY_BYTES, runLoad } from './cpu.js';
import type { NodeBenchOptions } from './options.js';
import type { Progress } from './progress.js';
import { builtProgram, startServer, thisBuild } from './servers.js';

const setups = ['Metrics scraped and dashboard open', 'User with a key pattern'] as const;

export interface OverheadFigures {
  readonly setup: (typeof setups)[number];
  readonly load: string;
  /** CPU per request in this setup, divided by that of the plain node. */
  readonly ratio: Estimate;
}

const ROUNDS = 16;
const MEASURED_S = 1;
/** New processes take this long to compile the code for the first load. Later loads need less. */
const SETTLING_S = 1;
const WARM_UP_S = 0.2;
const SCRAPE_MS = 1_000;
/** The load generator does not log in, so it is the default user that gets the rules of an application. */
const RESTRICTED_USER = 'user default on nopass ~key:* +@all -@dangerous\n';

export async function runOverhead(options: NodeBenchOptions, progress: Progress): Promise<OverheadFigures[]> {
  const rounds: number[][][] = [];
  for (let round = 1; round <= (options.rounds ?? ROUNDS); round++) {
    progress.note(`round ${round}: overhead`);
    rounds.push(await runRound(options));
  }
  const figures = setups.flatMap((setup, s) =>
    loadsOf(options).map(({ traffic, pipeline }, l) => ({
      setup,
      load: `${traffic.toUpperCase()}, pipeline ${pipeline}`,
      ratio: estimateMean(rounds.map((round) => round[l][s])),
    })),
  );
  progress.line(overheadTable(figures));
  return figures;
}

export function overheadTable(figures: readonly OverheadFigures[]): string {
  const loads = [...new Set(figures.map(({ load }) => load))];
  return markdownTable(
    ['added CPU, with its 95 % confidence interval', ...loads],
    setups.map((setup) => [
      setup,
      ...figures.filter((one) => one.setup === setup).map(({ ratio }) => addedCpuText(ratio)),
    ]),
  );
}

export function addedCpuText({ mean, margin }: Estimate): string {
  return `${(100 * (mean - 1)).toFixed(1)} ± ${(100 * margin).toFixed(1)} %`;
}

function loadsOf({ pipelines, traffics }: NodeBenchOptions) {
  return pipelines.flatMap((pipeline) =>
    traffics.map((traffic) => ({ traffic, pipeline, valueBytes: HEADLINE_BYTES, lifetimes: false })),
  );
}

/** Returns the ratio to the plain node for each load and setup. */
async function runRound(options: NodeBenchOptions): Promise<number[][]> {
  const contender = thisBuild(options.nodeArguments);
  const directory = temporaryDirectory();
  const aclFile = join(directory, 'users.acl');
  writeFileSync(aclFile, RESTRICTED_USER);
  const httpPort = await freePort();
  const start = (environment = {}) =>
    startServer(contender, { core: options.serverCore, maxMemoryBytes: MAX_MEMORY_BYTES, environment });
  const servers = [
    await start(),
    await start({ NUTHATCH_HTTP_PORT: String(httpPort) }),
    await start({ NUTHATCH_ACL_FILE: aclFile }),
  ];
  const stopMonitoring = await monitor(servers[1].port, httpPort, options.loadCore);
  await fillAll(servers, HEADLINE_BYTES, keysFor(HEADLINE_BYTES, options), 0, options);
  const ratios: number[][] = [];
  for (const load of loadsOf(options)) {
    const warmUpS = ratios.length === 0 ? SETTLING_S : WARM_UP_S;
    const results = await runLoad(servers, load, warmUpS, options.seconds ?? MEASURED_S, options);
    const [plain, ...others] = results.map(meanCpuUs);
    ratios.push(others.map((us) => us / plain));
  }
  await stopMonitoring();
  for (const server of servers) await server.stop();
  removeDirectory(directory);
  return ratios;
}

/** All turns are equally long, so a turn's rate stands for its number of requests. */
function meanCpuUs({ cpuUsPerOperation, perSecond }: AlternatingResult): number {
  const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
  return sum(cpuUsPerOperation.map((us, turn) => us * perSecond[turn])) / sum(perSecond);
}

/** Scrapes a node every second, and watches it in a dashboard. Returns a function that ends both. */
async function monitor(port: number, httpPort: number, core: number): Promise<() => Promise<void>> {
  const pagePort = await freePort();
  const flags = ['--port', String(port), '--dashboard-port', String(pagePort)];
  const dashboard = spawnPinned(core, process.execPath, [builtProgram, 'dashboard', ...flags], {
    stdio: 'ignore',
  });
  const page = `http://127.0.0.1:${pagePort}`;
  await eventually(
    async () => (await fetchPage(`${page}/healthz`)).startsWith('200'),
    'the dashboard starts',
    { intervalMs: 50 },
  );
  // An error in either request is not caught, so that it ends the benchmark.
  const viewer = get(`${page}/events`, (events) => events.resume());
  const scraper = setInterval(
    () => get(`http://127.0.0.1:${httpPort}/metrics`, (reply) => reply.resume()),
    SCRAPE_MS,
  );
  return async () => {
    clearInterval(scraper);
    viewer.destroy();
    await stopChild(dashboard);
  };
}
