/**
 * `npm run bench -- tags`: what tags cost on a Nuthatch node, on Redis and on a Redis Cluster.
 *
 * On each server, reads of values with and without tags take turns, so that noise hits all of them alike.
 */
import { parseArgs } from 'node:util';
import { findContender, startRedisCluster, startServer } from '../node/servers.js';
import { type OptionChecks, type Parsed, resolved } from '../options.js';
import { askChild, preferChildren } from '../processes.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';
import { type Answer, BULK_TAGS, kinds, type Question, sides } from './tags-process.js';

export interface TagsBenchOptions {
  readonly rounds: number;
  /** Per turn. */
  readonly ms: number;
  /** With the tag that is deleted. */
  readonly entries: number;
  readonly save?: string | undefined;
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
  --entries N    The number of values that have the deleted tag (default: 100000).
  --save NAME    Save the results in bench/results, and update the table in docs/benchmarks/client.md.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<TagsBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  return parseArgs({
    args: given,
    options: { help: { type: 'boolean', short: 'h' }, rounds: text, ms: text, entries: text, save: text },
  }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): TagsBenchOptions {
  return {
    rounds: checks.number('rounds', values.rounds ?? '15', 1),
    ms: checks.number('ms', values.ms ?? '100', 1),
    entries: checks.number('entries', values.entries ?? '100000', 1),
    save: values.save,
  };
}

const SERVER_CORE = 0;
const CLIENT_CORE = 1;
const MAX_MEMORY_BYTES = 1024 ** 3;

export async function run(options: TagsBenchOptions): Promise<number> {
  const machine = describeMachine();
  preferChildren(true);
  const head = ['CPU time of the client, the server'];
  const rows: Record<string, string[]> = {};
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
    head.push(name);
    for (const [label, cell] of readCells(reads)) rows[label] = [...(rows[label] ?? [label]), cell];
    deletes.push(`${name}: ${median(deleteMs).toFixed(2)} ms`);
    bulkRows.push([name, ...sides.map((side) => median(bulk.map((turn) => turn[side])).toFixed(1))]);
  }
  const table = markdownTable(head, Object.values(rows));
  console.log(table);
  console.log(`deleteByTag of ${options.entries} values: ${deletes.join(', ')}`);
  console.log(`CPU time per tag in µs, when ${BULK_TAGS} tags are deleted together.`);
  console.log(markdownTable(['', ...sides], bulkRows));
  if (options.save !== undefined) {
    writeResults(options.save, { machine, options, head, rows, deletes, bulkRows });
    writeTable('tags', table);
  }
  return 0;
}

/** Returns the label and the cell of each row. A hit without tags is in µs, and the others are multiples of it. */
function readCells(reads: Answer['reads']): [label: string, cell: string][] {
  return reads.flatMap(({ atOnce, turns }) =>
    kinds.map((kind): [string, string] => {
      const isPlain = kind === 'no tags';
      const cells = sides.map((side) => {
        const [us, plainUs] = [turns[kind], turns['no tags']].map((all) => all.map((turn) => turn[side]));
        return isPlain ? median(us).toFixed(1) : ratioSpread(us, plainUs).median.toFixed(2);
      });
      return [`${kind}, ${atOnce} at a time${isPlain ? ', µs' : ''}`, cells.join(', ')];
    }),
  );
}
