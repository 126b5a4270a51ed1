/**
 * `npm run show -- NAME`: scenes that compare Nuthatch with other caches on this machine.
 *
 *   servers, processes and databases start -> the scene plays for all of them at once -> a table of facts
 */
import { parseArgs } from 'node:util';
import { stopEverything } from '../../bench/processes.js';
import { RIVALS_REMEDY } from '../../bench/rival-packages.js';
import { cacheDown } from './cache-down.js';
import { clusterShow } from './cluster-show.js';
import { factsTable } from './facts-table.js';
import { failover } from './failover.js';
import { hotKey } from './hot-key.js';
import { libraryShow } from './library-show.js';
import { partition } from './partition.js';
import { redisCluster } from './redis-cluster.js';
import { Screen } from './screen.js';
import type { Show } from './show.js';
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
};

const usage = `npm run show -- SCENE [--ways A,B] [--json]

Plays a scene with Nuthatch and other products at the same time, and prints a table of results.

  scene          title                       products
${Object.entries(shows)
  .map(([name, { title, ways }]) => `  ${name.padEnd(14)} ${title.padEnd(27)} ${ways.join(', ')}`)
  .join('\n')}

A scene takes about a minute. --ways selects products; the default are all that are installed. To
install bentocache: ${RIVALS_REMEDY}.
--json also prints the results as JSON, in the last line.`;

function parse() {
  return parseArgs({
    options: { ways: { type: 'string' }, json: { type: 'boolean' }, help: { type: 'boolean', short: 'h' } },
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
  const problem = show.problem();
  if (problem !== undefined) {
    console.error(`The scene ${name} cannot be played: ${problem}.`);
    return 2;
  }
  const here = show.here();
  const ways = values.ways?.split(',') ?? here.ways;
  const unknown = ways.find((way) => !show.ways.includes(way));
  if (unknown !== undefined)
    return misused(`--ways: '${unknown}' is unknown. Give some of ${show.ways.join(', ')}.`);
  console.log(`${show.title}\n\n${show.story}\n\n${show.reality}\n`);
  for (const way of ways) console.log(`${way.padEnd(13)}  ${show.summaryOf(way)}`);
  for (const line of values.ways === undefined ? here.missing : []) console.log(line);
  console.log('');
  const facts = await show.play(ways, new Screen(ways));
  console.log(`\n${factsTable(ways, facts)}`);
  if (values.json)
    console.log(JSON.stringify(Object.fromEntries(ways.map((way, index) => [way, facts[index]]))));
  return 0;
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
