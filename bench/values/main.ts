/** `npm run bench -- values`: what dates and classes add to the client's CPU time for a read. */
import { parseArgs } from 'node:util';
import { type Cache, type CacheOptions, createCache, jsonSerializer } from 'nuthatch';
import { startServer, thisBuild } from '../node/servers.js';
import { type Parsed, resolved } from '../options.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';

interface ValuesBenchOptions {
  readonly rounds: number;
  readonly save: string | undefined;
}

interface Situation {
  readonly options: Partial<CacheOptions>;
  /** Without this number, every read has a new key. */
  readonly keys?: number;
}

const CALLERS = 64;
const TURN_MS = 200;
/** The default near cache adapts to the traffic after about two seconds. */
const WARM_UP_MS = 4_000;
const MAX_MEMORY_BYTES = 256 * 1024 ** 2;

class Product {}

const rows = (more: (time: Date) => object, create = () => ({})): object[] =>
  Array.from({ length: 10 }, (_, id) =>
    Object.assign(
      create(),
      { id, name: `Product ${id}`, price: 19.5, isSold: false },
      more(new Date(17e11 + id)),
    ),
  );
const shapes: Record<string, object> = {
  'plain data': rows((time) => ({ createdAt: time.toJSON() })),
  'a date in each row': rows((createdAt) => ({ createdAt })),
  'instances with a date': rows(
    (createdAt) => ({ createdAt }),
    () => new Product(),
  ),
};
const situations: Record<string, Situation> = {
  'Near hit, default options': { options: {}, keys: 2_000 },
  'Near hit of a hot key': { options: {}, keys: 16 },
  'Near hit with `maxBytes`': { options: { near: { maxBytes: '64mb' } }, keys: 2_000 },
  'Hit from the server': { options: { near: false }, keys: 2_000 },
  Miss: { options: {} },
  'Miss with `jsonSerializer`': { options: { serializer: jsonSerializer } },
};

export const help = `npm run bench -- values: measures what dates and classes add to the client's CPU time for a read

${CALLERS} callers read ten rows from a node. The kinds of value take turns. The benchmark takes about 2 minutes.

Options
  --rounds N    The number of turns of each kind (default: 15).
  --save NAME   Save the results in bench/results, and update the table in docs/benchmarks/client.md.`;

export function parseOptions(args: string[]): Parsed<ValuesBenchOptions> {
  const text = { type: 'string' } as const;
  return resolved(
    () =>
      parseArgs({ args, options: { help: { type: 'boolean', short: 'h' }, rounds: text, save: text } })
        .values,
    ({ rounds = '15', save }, checks) => ({ rounds: checks.number('rounds', rounds, 1), save }),
  );
}

export async function run(options: ValuesBenchOptions): Promise<number> {
  const machine = describeMachine();
  const server = await startServer(thisBuild(), { core: undefined, maxMemoryBytes: MAX_MEMORY_BYTES });
  const cells: string[][] = [];
  for (const [name, situation] of Object.entries(situations)) {
    const [plain, ...others] = await measure(`redis://127.0.0.1:${server.port}`, situation, options.rounds);
    const ratios = others.map(
      (us) => `${median(us).toFixed(1)} (${ratioSpread(us, plain).median.toFixed(2)})`,
    );
    cells.push([name, median(plain).toFixed(1), ...ratios]);
  }
  await server.stop();
  const table = markdownTable(['CPU time per read, µs (ratio)', ...Object.keys(shapes)], cells);
  console.log(table);
  if (options.save === undefined) return 0;
  writeResults(options.save, { machine, options, cells });
  writeTable('values', table);
  return 0;
}

let lastKey = 0;

/** Returns the microseconds per read of each kind of value, in each round. */
async function measure(url: string, { options, keys }: Situation, rounds: number): Promise<number[][]> {
  const values = Object.values(shapes);
  const caches = values.map(() => createCache({ url, prefix: `${++lastKey}:`, deadline: '10s', ...options }));
  await Promise.all(caches.map((cache) => cache.ready()));
  const samples = values.map((): number[] => []);
  const warmUpRounds = Math.ceil(WARM_UP_MS / TURN_MS / values.length);
  for (let round = -warmUpRounds; round < rounds; round++) {
    for (const [i, value] of values.entries()) {
      const us = await takeTurn(caches[i], () => value, keys);
      if (round >= 0) samples[i].push(us);
    }
  }
  await Promise.all(caches.map((cache) => cache.close()));
  return samples;
}

async function takeTurn(cache: Cache, load: () => object, keys = Number.POSITIVE_INFINITY): Promise<number> {
  const [start, firstKey, endMs] = [process.cpuUsage(), lastKey, performance.now() + TURN_MS];
  const read = () => cache.getOrLoad(`key:${++lastKey % keys}`, load);
  while (performance.now() < endMs) {
    await Promise.all(Array.from({ length: CALLERS }, read));
    // The near cache needs turns of the event loop to renew its read lease.
    await new Promise(setImmediate);
  }
  await cache.settled();
  const { user, system } = process.cpuUsage(start);
  return (user + system) / (lastKey - firstKey);
}
