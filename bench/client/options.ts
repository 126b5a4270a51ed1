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

export const help = `npm run bench -- client: compares the client library with other libraries

  npm ci --prefix bench/rivals           installs bentocache and cacheable, which are skipped otherwise
  npm run bench -- client --quick        runs 3 rounds of 1 s
  npm run bench -- client --save client  runs 5 rounds of 2 s, and saves the results

Scenarios
  near     One caller reads from the near cache with getOrLoad. It is compared with an awaited Map.get, the client-side
           cache of node-redis, and the memory layers of bentocache and cacheable.
  hot      One caller reads 16 hot keys from the near cache, as clones and as shared values.
  valkey   64 callers read without a near cache from the newest Valkey, which micromamba installs. Nuthatch calls
           getOrLoad, and ioredis and node-redis call get and JSON.parse.

  Values have 1 KB of JSON. In the first two scenarios, Nuthatch uses a Nuthatch server, and the other libraries use
  redis-server if it is installed. The servers run on one core and the client on another. In each round, the libraries
  take turns, each in a new process. A ratio is the throughput of Nuthatch divided by that of the other library.

Options
  --quick                Run 3 rounds of 1 s.
  --only A,B             The scenarios to run (default: all).
  --contenders A,B       The libraries to measure (default: all):
${contenderNames.map((name) => `${' '.repeat(27)}${name}`).join('\n')}
  --entries N            The number of keys (default: 10000).
  --rounds N             The number of rounds (default: 5).
  --seconds S            The length of one measurement (default: 2).
  --cores SERVER,CLIENT  The cores to use (default: 0,1).
  --node ARGUMENT        An argument for Node.js in every client process, such as --node=--cpu-prof.
  --save NAME            Save the results in bench/results, and update the tables in docs/benchmarks/client.md.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<ClientBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): ClientBenchOptions {
  const [serverCore, clientCore] = checks.cores(values.cores);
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
    serverCore,
    clientCore,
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
