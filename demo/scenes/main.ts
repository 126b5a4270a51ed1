/**
 * `npm run tool -- show NAME`: scenes that compare Nuthatch with other caches on this machine.
 *
 *   servers, processes and databases start -> the scene plays for all of them at once -> a table of facts
 */
import { parseArgs } from 'node:util';
import { findContender } from '../../bench/node/servers.js';
import { stopEverything } from '../../bench/processes.js';
import { describeMachine } from '../../bench/results.js';
import { RIVALS_REMEDY } from '../../bench/rival-packages.js';
import { cacheDown } from './cache-down.js';
import { clusterShow } from './cluster-show.js';
import { factsTable } from './facts-table.js';
import { failover } from './failover.js';
import { grow } from './grow.js';
import { hotKey } from './hot-key.js';
import { libraryShow } from './library-show.js';
import { partition } from './partition.js';
import { redisCluster } from './redis-cluster.js';
import { saveScene } from './saved-tables.js';
import type { Facts } from './scene.js';
import { Screen } from './screen.js';
import type { Show, ShowOptions } from './show.js';
import { staleFill } from './stale-fill.js';
import { stampede } from './stampede.js';

const shows: Readonly<Record<string, Show>> = {
  stampede: libraryShow(stampede),
  'stale-fill': libraryShow(staleFill),
  'cache-down': libraryShow(cacheDown),
  failover: clusterShow(failover),
  partition: clusterShow(partition),
  'redis-cluster': redisCluster,
  'hot-key': hotKey,
  grow,
};

const ownOptions = Object.entries(shows).flatMap(([scene, { options = {} }]) =>
  Object.entries(options).map(([name, option]) => ({ scene, name, ...option })),
);

const usage = `npm run tool -- show SCENE [--ways A,B] [--json] [--save]

Plays a scene with Nuthatch and with other products, and prints a table of the results.

  scene          title                       products
${Object.entries(shows)
  .map(([name, { title, ways }]) => `  ${name.padEnd(14)} ${title.padEnd(27)} ${ways.join(', ')}`)
  .join('\n')}

  --ways A,B     Selects the products. By default, a scene uses those that are installed.
  --json         Also prints the results as JSON, on the last line.
  --save         Plays the products one after another, saves the results in bench/results, and
                 updates their table in docs/benchmarks.
${ownOptions
  .map(
    ({ scene, name, help, default: value }) =>
      `  ${`--${name} VALUE`.padEnd(14)} ${help}${value && ` (default: ${value})`}. Only for ${scene}.`,
  )
  .join('\n')}

Most scenes take about a minute. To install bentocache, run: ${RIVALS_REMEDY}

failover and partition run three clusters one after another, which takes a few minutes. The number
after "valkey" is its cluster-node-timeout, whose default is 15 s. They use micromamba to install the
newest Valkey from conda-forge. Without micromamba, they use the installed Redis (redis-cluster).`;

function parse() {
  return parseArgs({
    options: {
      ...Object.fromEntries(ownOptions.map(({ name }) => [name, { type: 'string' } as const])),
      ways: { type: 'string' },
      json: { type: 'boolean' },
      save: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
    allowPositionals: true,
  });
}

async function run(): Promise<number> {
  let parsed: ReturnType<typeof parse>;
  try {
    parsed = parse();
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${usage}`);
    return 2;
  }
  const { values, positionals } = parsed;
  const [name] = positionals;
  if (name === undefined || values.help) {
    console.log(usage);
    return name === undefined && !values.help ? 2 : 0;
  }
  const show = shows[name];
  if (show === undefined) return misused(`There is no scene '${name}'.`);
  const given: Readonly<Record<string, unknown>> = values;
  const foreign = ownOptions.find((option) => option.scene !== name && option.name in given);
  if (foreign !== undefined)
    return misused(`--${foreign.name} is only an option of the scene ${foreign.scene}.`);
  const options = Object.fromEntries(
    ownOptions.map((option) => [option.name, String(given[option.name] ?? option.default)]),
  );
  const problem = show.problem();
  if (problem !== undefined) {
    console.error(`The scene ${name} cannot be played: ${problem}.`);
    return 2;
  }
  const { ways, missing } =
    values.ways === undefined ? show.here() : { ways: values.ways.split(','), missing: [] };
  const unknown = ways.find((way) => !show.ways.includes(way));
  if (unknown !== undefined)
    return misused(`--ways: '${unknown}' is unknown. Choose from ${show.ways.join(', ')}.`);
  await play(name, { ways, missing }, options, values);
  return 0;
}

async function play(
  name: string,
  { ways, missing }: ReturnType<Show['here']>,
  options: ShowOptions,
  { json, save }: ReturnType<typeof parse>['values'],
): Promise<void> {
  const show = shows[name];
  const machine = save ? describeMachine() : undefined;
  console.log(`${show.title}\n\n${show.story}\n\n${show.reality}\n`);
  for (const way of ways) console.log(`${way.padEnd(13)}  ${show.summaryOf(way)}`);
  for (const line of missing) console.log(line);
  console.log('');
  // Products that play at the same time compete for the CPU, which would distort the saved times.
  const turns = save && show.columns === undefined ? ways.map((way) => [way]) : [ways];
  const facts: Facts[] = [];
  for (const turn of turns) facts.push(...(await show.play(turn, new Screen(turn), options)));
  const { columns = ways } = show;
  console.log(`\n${factsTable(columns, facts)}`);
  const factsByColumn = Object.fromEntries(columns.map((title, index) => [title, facts[index]]));
  if (machine !== undefined) {
    const redis = findContender('redis');
    saveScene(name, {
      command: ['npm run tool -- show', ...process.argv.slice(2)].join(' '),
      machine,
      redis: typeof redis === 'string' ? undefined : redis.name,
      products: Object.fromEntries(ways.map((way) => [way, show.summaryOf(way)])),
      facts: factsByColumn,
    });
  }
  if (json) console.log(JSON.stringify(factsByColumn));
}

function misused(problem: string): number {
  console.error(`${problem}\n\n${usage}`);
  return 2;
}

try {
  process.exitCode = await run();
} catch (error) {
  console.error(error instanceof Error ? (error.stack ?? error.message) : error);
  process.exitCode = 1;
} finally {
  await stopEverything();
}
