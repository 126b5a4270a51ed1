/** `npm run bench -- next`: the Next.js handlers, compared with @trieb.work/nextjs-turbo-redis-cache on the same Redis. */
import { parseArgs } from 'node:util';
import { findContender, startServer, thisBuild } from '../node/servers.js';
import { type Parsed, resolved } from '../options.js';
import { askChild, preferChildren } from '../processes.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';
import type { Answer, Question } from './next-process.js';

type NextBenchOptions = Omit<Question, 'port' | 'nodePort'> & { readonly save: string | undefined };

export const help = `npm run bench -- next: the Next.js handlers, compared with @trieb.work/nextjs-turbo-redis-cache

It needs redis-server, and the packages of npm ci --prefix test/nextjs/apps --ignore-scripts. The benchmark measures:
  1. the CPU time of the client for a hit of a page, a fetch and a 'use cache' entry, with 200 entries of each kind
  2. how long it takes to invalidate a tag that many pages have

Options
  --rounds N     The number of rounds (default: 15).
  --ms N         The length of one measurement in milliseconds (default: 100).
  --entries N    The number of pages that have the invalidated tag (default: 100000).
  --save NAME    Save the results in bench/results, and update the table in docs/benchmarks/client.md.`;

export function parseOptions(given: string[]): Parsed<NextBenchOptions> {
  const text = { type: 'string' } as const;
  const options = {
    help: { type: 'boolean', short: 'h' },
    rounds: text,
    ms: text,
    entries: text,
    save: text,
  } as const;
  return resolved(
    () => parseArgs({ args: given, options }).values,
    (values, checks) => ({
      rounds: checks.number('rounds', values.rounds ?? '15', 1),
      ms: checks.number('ms', values.ms ?? '100', 1),
      entries: checks.number('entries', values.entries ?? '100000', 1),
      save: values.save,
    }),
  );
}

const SERVER_CORE = 0;
const CLIENT_CORE = 1;

export async function run(options: NextBenchOptions): Promise<number> {
  const machine = describeMachine();
  preferChildren(true);
  const redis = findContender('redis');
  if (typeof redis === 'string') {
    console.error(redis);
    return 1;
  }
  const settings = { core: SERVER_CORE, maxMemoryBytes: 1024 ** 3 };
  const { port } = await startServer(redis, settings);
  const node = await startServer(thisBuild(), settings);
  const script = new URL('./next-process.js', import.meta.url);
  const { names, hits, invalidations } = await askChild<Question, Answer>(CLIENT_CORE, script, {
    ...options,
    port,
    nodePort: node.port,
  });
  const rows = hits.map(({ name, turns }) => [
    name,
    ...turns.map((us) => `${median(us).toFixed(0)} (${ratioSpread(us, turns[1]).median.toFixed(2)})`),
  ]);
  console.log(
    `Client CPU time per hit on ${redis.name}, in µs and as a multiple of the peer with default options.`,
  );
  console.log(markdownTable(['', ...names], rows));
  const times = invalidations.map((ms, i) => `${names[i]}: ${median(ms).toFixed(1)} ms`);
  console.log(`Invalidating a tag of ${options.entries} pages: ${times.join(', ')}`);
  if (options.save !== undefined) {
    writeResults(options.save, { machine, options, redis: redis.name, names, rows, invalidations: times });
    writeTable('next', markdownTable(['', ...names], rows));
  }
  return 0;
}
