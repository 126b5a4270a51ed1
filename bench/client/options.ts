/** Options and help of `npm run bench -- client`. */
import { parseArgs } from 'node:util';
import { list, type OptionChecks, type Parsed, resolved } from '../options.js';
import { type ContenderName, contenderNames, type ScenarioName, scenarioNames } from './scenarios.js';

export interface ClientBenchOptions {
  readonly only: readonly ScenarioName[];
  readonly contenders: readonly ContenderName[];
  readonly entries: number;
  readonly rounds: number;
  /** Per measurement. */
  readonly seconds: number;
  /** Cores of the servers and of the client. */
  readonly serverCore: number;
  readonly clientCore: number;
  /** Arguments for `node` itself in every client process. */
  readonly nodeArguments: readonly string[];
  /** Name of the results file; undefined: no file. */
  readonly save: string | undefined;
}

export const help = `npm run bench -- client: the client library beside others

  npm ci --prefix bench/rivals           installs bentocache and cacheable; without them they are left out
  npm run bench -- client --quick        3 rounds of 1 s, about 3 minutes
  npm run bench -- client --save client  everything, about 11 minutes

Scenarios
  near   hits in this process, one caller: getOrLoad beside an awaited Map.get, node-redis with client-side cache,
         bentocache and cacheable with their memory layers; keys in sequence, and skewed by Zipf
  hot    the same for 16 hot keys with default options, which give each reader a copy, and with shared values
  get    get of 64 bytes from the server, 100 callers, with a deadline of 200 ms
  load   getOrLoad of 1 KB of JSON from the server, 100 callers; ioredis with get
  cluster  the same, over a Redis Cluster of three primaries; ioredis and node-redis with get, and bentocache
  Nuthatch reads from a node of this build, the others from redis-server if it is installed, otherwise from a node. The
  servers run on one core, the client on the other. Each library runs in a new process in each round, in turn.

Options
  --quick               3 rounds of 1 s
  --only near,hot,get,load,cluster           --contenders A,B   ${contenderNames.join(', ')}
  --entries N           number of keys (default 10000)
  --rounds N            rounds (default 5)               --seconds S        length of a measurement (default 2)
  --cores SERVER,CLIENT (default 0,1)
  --node ARGUMENT       argument of the node command in every client process, such as --node=--cpu-prof
  --save NAME           write bench/results/<date>-NAME.json and the tables of docs/client-performance.md`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<ClientBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): ClientBenchOptions {
  const cores = checks.numbers('cores', list(values.cores ?? '0,1'), 0);
  if (cores.length !== 2) checks.problems.push(`--cores ${values.cores}: give two, such as 0,1`);
  return {
    only: checks.some('only', list(values.only ?? scenarioNames.join(',')), scenarioNames),
    contenders: checks.some(
      'contenders',
      list(values.contenders ?? contenderNames.join(',')),
      contenderNames,
    ),
    entries: checks.number('entries', values.entries ?? '10000', 100),
    rounds: checks.number('rounds', values.rounds ?? (values.quick ? '3' : '5'), 1),
    seconds: checks.number('seconds', values.seconds ?? (values.quick ? '1' : '2'), 0.1),
    serverCore: cores[0] ?? 0,
    clientCore: cores[1] ?? 1,
    nodeArguments: values.node ?? [],
    save: values.save,
  };
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  return parseArgs({
    args: given,
    options: {
      help: { type: 'boolean', short: 'h' },
      quick: { type: 'boolean' },
      only: text,
      contenders: text,
      entries: text,
      rounds: text,
      seconds: text,
      cores: text,
      node: { type: 'string', multiple: true },
      save: text,
    },
  }).values;
}
