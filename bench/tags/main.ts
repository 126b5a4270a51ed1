/**
 * `npm run bench -- tags`: what tags cost on a Nuthatch node, on Redis and on a Redis Cluster.
 *
 * On each server, reads of values with and without tags take turns, so that noise hits all of them alike.
 */
import { parseArgs } from 'node:util';
import { findContender, startRedisCluster, startServer } from '../node/servers.js';
import { type OptionChecks, type Parsed, resolved } from '../options.js';
import { askChild, preferChildren } from '../processes.js';
import { describeMachine, markdownTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';
import { type Answer, BULK_TAGS, kinds, type Question, sides } from './tags-process.js';

export interface TagsBenchOptions {
  readonly rounds: number;
  /** Per turn. */
  readonly ms: number;
  /** With the tag that is deleted. */
  readonly entries: number;
}

export const help = `npm run bench -- tags: what tags cost, on a Nuthatch node, on redis-server, and on a Redis Cluster

The benchmark measures:
  1. hits for 1,000 values of 64 bytes, with 1 and with 64 reads in flight. The values have no tags, share one tag, or
     each have their own tag.
  2. deleteByTag for a tag that many values have
  3. deleteByTag for 1,000 unused tags at a time

Options
  --rounds N     The number of rounds (default: 15).
  --ms N         The length of one measurement in milliseconds (default: 100).
  --entries N    The number of values that have the deleted tag (default: 100000).`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<TagsBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  return parseArgs({
    args: given,
    options: { help: { type: 'boolean', short: 'h' }, rounds: text, ms: text, entries: text },
  }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): TagsBenchOptions {
  return {
    rounds: checks.number('rounds', values.rounds ?? '15', 1),
    ms: checks.number('ms', values.ms ?? '100', 1),
    entries: checks.number('entries', values.entries ?? '100000', 1),
  };
}

const SERVER_CORE = 0;
const CLIENT_CORE = 1;
const MAX_MEMORY_BYTES = 1024 ** 3;

export async function run(options: TagsBenchOptions): Promise<number> {
  describeMachine();
  preferChildren(true);
  const rows: string[][] = [];
  const deletes: string[] = [];
  const bulkRows: string[][] = [];
  const start = { core: SERVER_CORE, maxMemoryBytes: MAX_MEMORY_BYTES };
  for (const kind of ['nuthatch', 'redis', 'redis cluster'] as const) {
    const contender = findContender(kind === 'nuthatch' ? kind : 'redis');
    if (typeof contender === 'string') {
      console.log(contender);
      continue;
    }
    const isCluster = kind === 'redis cluster';
    const name = isCluster ? `${contender.name} cluster` : contender.name;
    const running = await (isCluster ? startRedisCluster(contender, start) : startServer(contender, start));
    const [port, serverPids] =
      'pids' in running ? [running.ports[0], [...running.pids]] : [running.port, [running.pid]];
    const script = new URL('./tags-process.js', import.meta.url);
    const question = { ...options, port, serverPids };
    const { reads, deleteMs, bulk } = await askChild<Question, Answer>(CLIENT_CORE, script, question);
    await running.stop();
    for (const { atOnce, turns } of reads) {
      for (const side of sides) {
        const [plain = [], ...tagged] = kinds.map((kind) => turns[kind].map((turn) => turn[side]));
        const factors = tagged.map((us) => ratioSpread(us, plain).median.toFixed(2));
        rows.push([`${name}, ${side}, ${atOnce} at a time`, median(plain).toFixed(1), ...factors]);
      }
    }
    deletes.push(`${name}: ${median(deleteMs).toFixed(2)} ms`);
    bulkRows.push([name, ...sides.map((side) => median(bulk.map((turn) => turn[side])).toFixed(1))]);
  }
  console.log('CPU time per hit. The first column is in µs, and the others are multiples of it.');
  console.log(markdownTable(['', ...kinds], rows));
  console.log(`deleteByTag of ${options.entries} values: ${deletes.join(', ')}`);
  console.log(`CPU time per tag in µs, when ${BULK_TAGS} tags are deleted together.`);
  console.log(markdownTable(['', ...sides], bulkRows));
  return 0;
}
