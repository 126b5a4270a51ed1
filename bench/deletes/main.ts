/**
 * `npm run bench -- deletes`: how long a delete takes when other processes have the key near.
 *
 *   set ──> every holder reads the key until it is near ──> pause ──> delete, timed ──> set ...
 *
 * No process is pinned to a core: a delete waits for all of them, so they need all cores.
 */
import { parseArgs } from 'node:util';
import { type Cache, createCache } from 'nuthatch';
import { startNuthatch } from '../hotkey/clusters.js';
import { startServer, thisBuild } from '../node/servers.js';
import { type OptionChecks, type Parsed, resolved } from '../options.js';
import { preferChildren, sleep, startScript, stopChild } from '../processes.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { median } from '../statistics.js';
import type { HolderTask } from './holder-process.js';

export interface DeletesBenchOptions {
  readonly processes: number;
  readonly deletes: number;
  /** Name of the results file; undefined: no file. */
  readonly save: string | undefined;
}

const KEY = 'held';
const OTHER_KEY = 'not held';
const VALUE = { name: 'Nuthatch', price: 12 };
/** Before a delete. In the longer pause, the code of the processes leaves the caches of the CPU. */
const PAUSE_MS = 1;
const LONG_PAUSE_MS = 50;
const DELETES_AFTER_LONG_PAUSE = 200;
const DELETES_WITH_STOP = 10;
const MAX_MEMORY_BYTES = 64 * 1024 ** 2;

export const help = `npm run bench -- deletes: measures how long a delete takes when the key is in other processes' near caches

The benchmark takes about 2 minutes. On a standalone node, and on a cluster of 2 shards with 2 replicas each, it deletes:
  1. a key that is in no near cache, and a key that is in all of them, each after a pause of ${PAUSE_MS} ms
  2. the second key again, after pauses of ${LONG_PAUSE_MS} ms
  3. both keys while one process is stopped (SIGSTOP)

Options
  --processes N   The number of processes with a near cache (default: 8).
  --deletes N     How often each key is deleted in part 1 (default: 2000).
  --save NAME     Save the results in bench/results, and update the table in docs/benchmarks/client.md.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<DeletesBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  return parseArgs({
    args: given,
    options: { help: { type: 'boolean', short: 'h' }, processes: text, deletes: text, save: text },
  }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): DeletesBenchOptions {
  return {
    processes: checks.number('processes', values.processes ?? '8', 1),
    deletes: checks.number('deletes', values.deletes ?? '2000', 1),
    save: values.save,
  };
}

/** By what is deleted. */
type Durations = Record<string, { readonly medianMs: number; readonly longestMs: number }>;

export async function run(options: DeletesBenchOptions): Promise<number> {
  const machine = describeMachine();
  preferChildren(true);
  const contender = thisBuild();
  const server = await startServer(contender, { core: undefined, maxMemoryBytes: MAX_MEMORY_BYTES });
  const node = await measure(server.port, options);
  await server.stop();
  const nodes = await startNuthatch();
  const cluster = await measure(nodes.ports[0] as number, options);
  await nodes.stop();
  const table = markdownTable(
    ['time for a delete, ms', 'standalone node: median', 'longest', 'cluster: median', 'longest'],
    Object.keys(node).map((what) => [
      what,
      ...[node, cluster].flatMap((one) => Object.values(one[what] ?? {}).map(msText)),
    ]),
  );
  console.log(table);
  if (options.save === undefined) return 0;
  writeResults(options.save, { machine, options, node, cluster });
  writeTable('deletes', table);
  return 0;
}

async function measure(port: number, { processes, deletes }: DeletesBenchOptions): Promise<Durations> {
  const url = `redis://127.0.0.1:${port}`;
  const cache = createCache({ url, near: false });
  await cache.ready();
  const script = new URL('./holder-process.js', import.meta.url);
  const task: HolderTask = { url, key: KEY };
  const holders = await Promise.all(Array.from({ length: processes }, () => startScript(script, task)));
  const [stopped] = holders;
  const hold = async (): Promise<void> => {
    for (const key of [KEY, OTHER_KEY]) await cache.set(key, VALUE, { ttl: '1h' });
    await Promise.all(holders.map((holder) => holder.ask('read')));
  };
  const samples = new Map<string, number[]>();
  const time = async (what: string, key: string, pauseMs: number): Promise<void> => {
    await sleep(pauseMs);
    const ms = await deleteMs(cache, key);
    if (samples.get(what)?.push(ms) === undefined) samples.set(what, [ms]);
  };
  for (let i = 0; i < deletes; i++) {
    await hold();
    await time('the key is in no near cache', OTHER_KEY, PAUSE_MS);
    await time(`the key is in ${processes} near caches`, KEY, PAUSE_MS);
  }
  for (let i = 0; i < DELETES_AFTER_LONG_PAUSE; i++) {
    await hold();
    await time(`the same, after ${LONG_PAUSE_MS} ms of idle time`, KEY, LONG_PAUSE_MS);
  }
  for (let i = 0; i < DELETES_WITH_STOP; i++) {
    await hold();
    stopped?.child.kill('SIGSTOP');
    await time('a stopped process does not have the key', OTHER_KEY, PAUSE_MS);
    await time('a stopped process has the key', KEY, PAUSE_MS);
    stopped?.child.kill('SIGCONT');
  }
  await Promise.all([cache.close(), ...holders.map(({ child }) => stopChild(child))]);
  return Object.fromEntries(
    [...samples].map(([what, ms]) => [what, { medianMs: median(ms), longestMs: Math.max(...ms) }]),
  );
}

async function deleteMs(cache: Cache, key: string): Promise<number> {
  const startMs = performance.now();
  await cache.delete(key);
  return performance.now() - startMs;
}

function msText(ms: number): string {
  return ms.toFixed(ms < 10 ? 2 : 0);
}
