/** Options and help of `npm run bench -- node`. */
import { parseArgs } from 'node:util';
import type { Traffic } from '../load/requests.js';
import { list, type OptionChecks, type Parsed, resolved } from '../options.js';
import { type ContenderName, contenderNames } from './servers.js';

export const scenarioNames = [
  'cpu',
  'overhead',
  'eviction',
  'memory',
  'pauses',
  'limit',
  'expiry',
  'collections',
] as const;
export type ScenarioName = (typeof scenarioNames)[number];

export interface NodeBenchOptions {
  readonly quick: boolean;
  readonly only: readonly ScenarioName[];
  readonly servers: readonly ContenderName[];
  /** Paths of further servers, or of bin/nuthatch.mjs of other builds of Nuthatch. */
  readonly also: readonly string[];
  readonly nodeArguments: readonly string[];
  /** undefined: the default of the scenario. */
  readonly rounds: number | undefined;
  readonly traffics: readonly Traffic[];
  readonly pipelines: readonly number[];
  readonly sizes: readonly number[];
  readonly connections: number;
  readonly seconds: number | undefined;
  readonly minutes: number;
  readonly entries: number | undefined;
  readonly serverCore: number;
  readonly loadCore: number;
  /** Name of the results file; undefined: no file. */
  readonly save: string | undefined;
}

export const help = `npm run bench -- node: compares a standalone Nuthatch node with Redis, Valkey and memcached

  npm run bench -- node --quick           measures GET and SET of 64 bytes, in about 2 minutes
  npm run bench -- node                   runs all scenarios, in up to 90 minutes
  npm run bench -- node --only memory     runs one scenario

Servers
  The benchmark uses the servers that are installed. If micromamba is installed, it also downloads the newest Redis and
  Valkey from conda-forge to node_modules/.cache/nuthatch. Remove that directory to update them.

Method
  The servers run on one core and the load generator on another. To measure CPU time, the servers take turns of 20 ms,
  and ratios are computed within each round of turns, so noise hardly affects them. The output shows the median and the
  range of the middle half. The other scenarios show the median, the minimum and the maximum.
  All keys are stored before GET is measured, and a miss makes the result invalid.
  A ratio compares Nuthatch with the newest Redis or the newest Valkey, whichever is better.

Scenarios
  cpu       Throughput, latency and CPU time per request for GET, SET, and a 90/10 mix of both with skewed keys. Values
            of 64 bytes are measured again with a TTL on a third of the keys. The first writes to a new process are
            reported separately.
  overhead  The CPU time that a scrape per second with an open dashboard adds, and that a key pattern adds.
  eviction  The CPU time of GET, and of a SET that evicts, under S3-FIFO compared with LRU.
  memory    Resident memory per key, at 1 and 10 million keys, with and without TTLs.
  pauses    Latency with 5 million keys at half of the maximum rate, while keys are added, expire and are evicted.
  limit     Resident memory at the memory limit, and the share of it that holds data, with values from 1 byte to 1 MB.
  expiry    How many expired keys stay in memory, and the CPU time to remove them, with TTLs from 1 s to 60 s.
  collections  The CPU time, the memory and the longest write of hashes, sets and sorted sets.

Options
  --quick              Run only the cpu scenario, for GET and SET of 64 bytes, without memcached.
  --only A,B           The scenarios to run (default: all). You can repeat this option.
  --servers A,B        The servers to measure (default: ${contenderNames.join(', ')}).
  --also PATH          Also measure this redis-server or valkey-server, or bin/nuthatch.mjs of another checkout.
  --node-args "ARGS"   Arguments for the Node.js that runs Nuthatch, such as "--max-semi-space-size=16".
  --rounds N           The number of rounds for cpu, overhead and eviction (default: 3, 16 and 8).
  --ops A,B            The commands for cpu and overhead (default: get,set,mix).
  --pipelines A,B      The pipeline lengths (default: 1,16,64).
  --sizes A,B          The value sizes in bytes (default: 16,64,1024,16384,102400,1048576). Pipelines of more than
                       1 MB of values are left out.
  --connections N      The number of connections (default: 50).
  --seconds S          How long each server is measured per round of cpu and overhead (default: 0.5 and 1).
  --minutes M          How long each server runs in the limit scenario (default: 3).
  --entries N          The number of keys for cpu, memory and pauses (default: 100,000, 10 million and 5 million). The
                       requests of cpu repeat after 200,000 pipelines or 384 MB, so they may reach only a random sample.
  --server-core N      The core of the servers (default: 0).
  --load-core N        The core of the load generator (default: 1).
  --save NAME          Save the results in bench/results, and update the tables in docs/benchmarks. A run without
                       options that change the results is saved even without --save.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<NodeBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): NodeBenchOptions {
  const quick = values.quick ?? false;
  const numberIfGiven = (name: string, text: string | undefined, least: number): number | undefined =>
    text === undefined ? undefined : checks.number(name, text, least);
  const only = checks.some(
    'only',
    (values.only ?? [quick ? 'cpu' : scenarioNames.join(',')]).flatMap(list),
    scenarioNames,
  );
  return {
    quick,
    only,
    servers: checks.some(
      'servers',
      list(
        values.servers ??
          (quick
            ? contenderNames.filter((name) => name !== 'memcached').join(',')
            : contenderNames.join(',')),
      ),
      contenderNames,
    ),
    also: values.also ?? [],
    nodeArguments: (values['node-args'] ?? '').split(' ').filter((text) => text !== ''),
    rounds: numberIfGiven('rounds', values.rounds, 1),
    traffics: checks.some('ops', list(values.ops ?? (quick ? 'get,set' : 'get,set,mix')), [
      'get',
      'set',
      'mix',
    ]),
    pipelines: checks.numbers('pipelines', list(values.pipelines ?? '1,16,64'), 1),
    sizes: checks.numbers(
      'sizes',
      list(values.sizes ?? (quick ? '64' : '16,64,1024,16384,102400,1048576')),
      1,
    ),
    connections: checks.number('connections', values.connections ?? '50', 1),
    seconds: numberIfGiven('seconds', values.seconds, 0.1),
    minutes: checks.number('minutes', values.minutes ?? '3', 0.1),
    entries: numberIfGiven('entries', values.entries, 1000),
    serverCore: checks.number('server-core', values['server-core'] ?? '0', 0),
    loadCore: checks.number('load-core', values['load-core'] ?? '1', 0),
    save:
      values.save ?? (narrowing.some((name) => values[name] !== undefined) ? undefined : standardName(only)),
  };
}

/** Options that change the results. A run with one of them is saved only with --save. */
const narrowing = [
  'quick',
  'servers',
  'also',
  'node-args',
  'rounds',
  'ops',
  'pipelines',
  'sizes',
  'connections',
  'seconds',
  'minutes',
  'entries',
] as const;

function standardName(only: readonly ScenarioName[]): string {
  return only.length === scenarioNames.length ? 'node' : `node-${only.join('-')}`;
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  const texts = { type: 'string', multiple: true } as const;
  const flag = { type: 'boolean' } as const;
  return parseArgs({
    args: given,
    options: {
      help: { ...flag, short: 'h' },
      quick: flag,
      only: texts,
      servers: text,
      also: texts,
      'node-args': text,
      rounds: text,
      ops: text,
      pipelines: text,
      sizes: text,
      connections: text,
      seconds: text,
      minutes: text,
      entries: text,
      'server-core': text,
      'load-core': text,
      save: text,
    },
  }).values;
}
