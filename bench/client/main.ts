/**
 * `npm run bench -- client`: the client library beside others.
 *
 *   servers start -> scenario by scenario: round 1: each library   round 2: each library ... -> results, tables
 *
 * The order rotates from round to round, so that no library always runs after the same one.
 */
import { AdminClient } from '../load/admin-client.js';
import { findContender, type RunningServer, startServer, thisBuild } from '../node/servers.js';
import { pinning, preferChildren } from '../processes.js';
import { describeMachine, watchSteal, writeResults, writeTable } from '../results.js';
import { RIVALS_REMEDY, rivalVersion } from '../rival-packages.js';
import type { ClientBenchOptions } from './options.js';
import { type Answer, type ContenderName, measure, type ScenarioName, scenarios } from './scenarios.js';
import { type Figures, figureLine, scenarioTable } from './tables.js';

const MAX_MEMORY_BYTES = 1024 ** 3;
/** Packages that must be installed separately. */
const apart: readonly ContenderName[] = ['bentocache', 'cacheable'];

export { help, parseOptions } from './options.js';

/** The servers that the clients read from. Those that are not installed, or not needed, are undefined. */
interface Servers {
  readonly nuthatch: RunningServer;
  readonly redis: RunningServer | undefined;
  readonly valkey: RunningServer | undefined;
}

export async function run(options: ClientBenchOptions): Promise<number> {
  if (!pinning)
    console.log('taskset is not installed, so processes are not pinned to cores. Expect noisier results.');
  const machine = describeMachine();
  const missing = apart.filter((name) => rivalVersion(name) === undefined);
  if (missing.length > 0)
    console.log(`Skipping ${missing.join(' and ')}. To install the packages, run: ${RIVALS_REMEDY}`);
  const contenders = options.contenders.filter((name) => !missing.includes(name));
  preferChildren(true);
  const stolenShare = watchSteal();
  const servers = await startServers(options);
  const running = [servers.nuthatch, servers.redis, servers.valkey].filter((one) => one !== undefined);
  console.log(`Servers: ${running.map(({ contender }) => contender.name).join(', ')}`);
  const figures: Figures[] = [];
  for (const scenario of options.only) {
    if (scenario === 'valkey' && servers.valkey === undefined) continue;
    figures.push(...(await runScenario(scenario, contenders, servers, options)));
  }
  for (const server of running) await server.stop();
  save(figures, running, { ...machine, stolen: stolenShare() }, options);
  return 0;
}

async function startServers({ serverCore, only }: ClientBenchOptions): Promise<Servers> {
  const start = { core: serverCore, maxMemoryBytes: MAX_MEMORY_BYTES };
  const find = (name: 'redis' | 'newest-valkey') => {
    const found = findContender(name);
    if (typeof found !== 'string') return found;
    console.log(found);
    return undefined;
  };
  const redis = find('redis');
  if (redis === undefined) console.log('The other libraries read from the Nuthatch server instead.');
  const valkey = only.includes('valkey') ? find('newest-valkey') : undefined;
  return {
    nuthatch: await startServer(thisBuild(), start),
    redis: redis && (await startServer(redis, start)),
    valkey: valkey && (await startServer(valkey, start)),
  };
}

/** Returns the port of the server that a library reads from. */
function portFor(scenario: ScenarioName, contender: ContenderName, servers: Servers): number {
  const { nuthatch, redis = nuthatch, valkey } = servers;
  if (scenario === 'valkey' && valkey !== undefined) return valkey.port;
  return contender.startsWith('nuthatch') ? nuthatch.port : redis.port;
}

async function runScenario(
  scenario: ScenarioName,
  chosen: readonly ContenderName[],
  servers: Servers,
  options: ClientBenchOptions,
): Promise<Figures[]> {
  const { callers, contenders, entries = options.entries } = scenarios[scenario];
  const { seconds, rounds, clientCore, nodeArguments } = options;
  const takingPart = contenders.filter((name) => chosen.includes(name));
  const answers = takingPart.map((): Answer[] => []);
  for (let round = 0; round < rounds; round++) {
    for (let turn = 0; turn < takingPart.length; turn++) {
      const index = (turn + round) % takingPart.length;
      const contender = takingPart[index] as ContenderName;
      const port = portFor(scenario, contender, servers);
      const question = { scenario, contender, port, entries, callers, seconds };
      await flush(port);
      answers[index]?.push(await measure(clientCore, question, [...nodeArguments]));
    }
  }
  const ours = answers[takingPart.indexOf('nuthatch')] ?? [];
  return takingPart.map((contender, index) => {
    const figures = { scenario, contender, rounds: answers[index] as Answer[] };
    console.log(figureLine(figures, ours));
    return figures;
  });
}

/** Each round starts with an empty server. */
async function flush(port: number): Promise<void> {
  const client = await AdminClient.connect(port);
  await client.call('FLUSHALL');
  client.close();
}

function save(
  figures: readonly Figures[],
  servers: readonly RunningServer[],
  machine: object,
  options: ClientBenchOptions,
): void {
  if (options.save === undefined) return;
  const versions = {
    servers: servers.map(({ contender: { name, version } }) => ({ name, version })),
    packages: Object.fromEntries(apart.map((name) => [name, rivalVersion(name)])),
  };
  writeResults(options.save, { machine, ...versions, options, figures });
  for (const scenario of options.only) {
    const measured = figures.filter((one) => one.scenario === scenario);
    if (measured.length === 0) continue;
    writeTable(`client:${scenario}`, scenarioTable(measured));
  }
}
