/** Measures one scenario. Each gets new processes, because a reader that has delayed a delete may behave differently. */
import { join } from 'node:path';
import { type Cache, createCache } from 'nuthatch';
import { startNuthatch } from '../hotkey/clusters.js';
import { startNuthatch as startGrowing } from '../move/clusters.js';
import { startServer, thisBuild } from '../node/servers.js';
import { type RunningScript, sleep, startScript, stopChild, temporaryDirectory } from '../processes.js';
import { median, percentile, sum } from '../statistics.js';
import { Database } from '../web/database.js';
import { zipfKeys } from '../web/workload.js';
import type { ReadCounts, ReaderSetup } from './reader-process.js';
import type { Scenario } from './scenarios.js';

export interface Result extends Readonly<ReadCounts> {
  readonly label: string;
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly longestMs: number;
  /** The sum of the durations of all deletes. */
  readonly totalMs: number;
  readonly failedDeletes: number;
}

export const KEYS = 1000;
/** Each reader makes this many reads between two deletes, so it has nearly every key that is deleted. */
export const READS_PER_DELETE = 20;
/** The deletes during this time compile the code. After only 3 s, the median is still about a third higher. */
const WARM_UP_MS = 30_000;
/** The readers continue for this long after the last delete, so that a reader that was frozen can show stale values. */
const AFTERMATH_MS = 500;
const MAX_MEMORY_BYTES = 64 * 1024 ** 2;
const SCRIPT = new URL('reader-process.js', import.meta.url);

export async function measure(scenario: Scenario, deletes: number): Promise<Result> {
  const changing = scenario.change && (await startGrowing({ replicas: 1, maxMemoryBytes: MAX_MEMORY_BYTES }));
  const server =
    changing ??
    (scenario.isCluster
      ? await startNuthatch()
      : await startServer(thisBuild(), { core: undefined, maxMemoryBytes: MAX_MEMORY_BYTES }));
  const directory = temporaryDirectory();
  const setup = {
    url: `redis://127.0.0.1:${'ports' in server ? server.ports[0] : server.port}`,
    keys: KEYS,
    readsPerSecond: scenario.readsPerSecond,
    databasePath: join(directory, 'versions'),
    acknowledgedPath: join(directory, 'acknowledged'),
  };
  const writer = new Writer(setup);
  const readers: RunningScript[] = [];
  try {
    // If many readers warmed up at once, they would starve the server, and others could not connect.
    for (let seed = 1; seed <= scenario.readers; seed++)
      readers.push(await startScript(SCRIPT, { ...setup, seed } satisfies ReaderSetup));
    await writer.run(0, sleep(WARM_UP_MS));
    await takeCounts(readers);
    const deleting = writer.run(deletes, changing && scenario.change?.(changing));
    const [{ durationsMs, failedDeletes }] = await Promise.all([
      deleting,
      scenario.disturb?.(readers[0].child, deleting),
    ]);
    await sleep(AFTERMATH_MS);
    const counts = await takeCounts(readers.filter(({ child }) => child.signalCode !== 'SIGKILL'));
    return {
      label: scenario.label,
      medianMs: median(durationsMs),
      p99Ms: percentile(durationsMs, 0.99),
      longestMs: percentile(durationsMs, 1),
      totalMs: sum(durationsMs),
      failedDeletes,
      ...counts,
    };
  } finally {
    await Promise.all([writer.cache.close(), ...readers.map(({ child }) => stopChild(child))]);
    await server.stop();
  }
}

async function takeCounts(readers: readonly RunningScript[]): Promise<ReadCounts> {
  const [total, ...others] = (await Promise.all(readers.map((one) => one.ask('counts')))) as ReadCounts[];
  for (const name of Object.keys(total) as (keyof ReadCounts)[])
    total[name] += sum(others.map((one) => one[name]));
  return total;
}

/** Changes products and deletes their keys. A product changes as often as it is read, relative to the others. */
class Writer {
  readonly cache: Cache;
  readonly #database: Database;
  readonly #acknowledged: Database;
  readonly #sequence = zipfKeys(KEYS).sequence;
  readonly #intervalMs: number;
  #version = 0;

  constructor({ url, readsPerSecond, databasePath, acknowledgedPath }: Omit<ReaderSetup, 'seed'>) {
    this.cache = createCache({ url });
    this.#intervalMs = (1000 * READS_PER_DELETE) / readsPerSecond;
    this.#database = Database.create(databasePath, KEYS);
    this.#acknowledged = Database.create(acknowledgedPath, KEYS);
  }

  /** A delete does not wait for earlier ones, so a stall counts for every delete that it delays. The deletes outlast `until`. */
  async run(
    count: number,
    until?: Promise<unknown>,
  ): Promise<{ durationsMs: number[]; failedDeletes: number }> {
    const deletes: Promise<{ ms: number; hasFailed: boolean }>[] = [];
    let isWaiting = until !== undefined;
    void until?.finally(() => {
      isWaiting = false;
    });
    while (deletes.length < count || isWaiting) {
      await sleep(this.#intervalMs);
      deletes.push(this.#change());
    }
    const results = await Promise.all(deletes);
    return {
      durationsMs: results.map(({ ms }) => ms),
      failedDeletes: results.filter(({ hasFailed }) => hasFailed).length,
    };
  }

  async #change(): Promise<{ ms: number; hasFailed: boolean }> {
    const version = ++this.#version;
    const id = this.#sequence[version % this.#sequence.length];
    this.#database.write(id, version);
    const startMs = performance.now();
    const hasFailed = await this.cache.delete(`product:${id}`).then(
      () => false,
      () => true,
    );
    const ms = performance.now() - startMs;
    if (!hasFailed && version > this.#acknowledged.versionOf(id)) this.#acknowledged.write(id, version);
    return { ms, hasFailed };
  }
}
