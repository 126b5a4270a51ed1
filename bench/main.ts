/**
 * `npm run bench -- NAME [options]`: the benchmarks.
 *
 * Each is a folder with a `main.ts` that exports a `Bench`. Shared parts are beside this file, load generators in `load/`.
 */
import type { Parsed } from './options.js';
import { stopEverything } from './processes.js';

const benches: Record<string, string> = {
  web: 'caches in a web server: Nuthatch, compared with node-redis, ioredis and bentocache',
  node: 'the server, compared with Redis, Valkey and memcached: CPU, memory and latency',
  misses: 'the misses on traces under both eviction policies, compared with Redis, Valkey and memcached',
  lru: 'the in-process cache nuthatch/lru, compared with lru-cache',
  replication: 'the cost of a replica for its primary',
  cluster: 'replicated deletes and scripts, fan-out, transactions and an idle cluster, compared with Valkey',
  move: 'how long it takes to move slots to a new shard, compared with Valkey',
  failover: 'how long a shard cannot be written after its primary has failed, compared with Valkey',
  scale: 'how traffic, topology size and planning time grow from 3 to 1,000 simulated nodes',
  tags: 'what tags cost, on a Nuthatch node and on Redis',
  client: 'the client library, compared with ioredis, node-redis, bentocache and cacheable',
  calls: 'batches, tags, large values and the adapters, compared with the same job done with node-redis',
  values: 'what dates and classes add to the CPU time of a read',
  hotkey: 'the traffic on each node when a key becomes hot, compared with ioredis on a Redis Cluster',
  next: 'the Next.js handlers, compared with @trieb.work/nextjs-turbo-redis-cache',
  counts: 'the promises, timers, socket writes, scripts and allocated bytes of a delete and of a miss',
  starts: 'how long a new process needs for its first hit, compared with node-redis',
  deletes: 'how long a delete takes when other processes have the key in their near caches',
  adapters: 'the CPU time that the Keyv store and the NestJS module add to a call',
  postgres: 'how fast nuthatch/postgres invalidates values, and what it costs',
  queries: 'what cached queries cost, compared with a plain pool and the caches of TypeORM and Drizzle',
  applications: 'what cached queries save and cost in three applications from npm',
};

interface Bench {
  readonly help: string;
  parseOptions(given: string[]): Parsed<object>;
  /** Returns the exit code. */
  run(options: object): Promise<number>;
}

const usage = `Usage: npm run bench -- NAME [options]

${Object.entries(benches)
  .map(([name, summary]) => `  ${name.padEnd(12)} ${summary}`)
  .join('\n')}

Each benchmark has its own help, for example: npm run bench -- node --help`;

const [name = '', ...rest] = process.argv.slice(2);
if (name === '' || name === '--help' || name === '-h') {
  console.log(usage);
} else if (!(name in benches)) {
  console.error(`There is no benchmark named "${name}".\n\n${usage}`);
  process.exitCode = 2;
} else {
  try {
    process.exitCode = await start((await import(`./${name}/main.js`)) as Bench);
  } catch (error) {
    console.error(error instanceof Error ? (error.stack ?? error.message) : error);
    process.exitCode = 1;
  } finally {
    await stopEverything();
  }
}

async function start({ help, parseOptions, run }: Bench): Promise<number> {
  const options = parseOptions(rest);
  if (options === 'help') {
    console.log(help);
    return 0;
  }
  if ('problems' in options) {
    for (const problem of options.problems) console.error(problem);
    console.error(`See: npm run bench -- ${name} --help`);
    return 2;
  }
  return run(options);
}
