/** Options and help of `npm run bench -- node`. */
import { parseArgs } from 'node:util';
import type { Traffic } from '../load/requests.js';
import { list, type OptionChecks, type Parsed, resolved } from '../options.js';
import { type ContenderName, contenderNames } from './servers.js';

export const scenarioNames = ['cpu', 'counting', 'memory', 'pauses', 'limit', 'expiry', 'start'] as const;
export type ScenarioName = (typeof scenarioNames)[number];

export interface NodeBenchOptions {
  readonly quick: boolean;
  readonly only: readonly ScenarioName[];
  readonly servers: readonly ContenderName[];
  /** Paths of further servers, or of main.js of other builds of Nuthatch. */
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

export const help = `npm run bench -- node: a node beside the other cache servers on this machine

  npm run bench -- node --quick           64-byte GET and SET, about 2 minutes
  npm run bench -- node                   everything, about 75 minutes
  npm run bench -- node --only memory     one scenario

Servers
  Those of the system, and the newest Redis and Valkey of conda-forge if micromamba is installed. These are installed in
  node_modules/.cache/nuthatch on first use; remove that folder to update them.

What runs
  The servers run on one core, the load on another. For the figures of CPU, the servers take turns of 20 ms. Ratios
  are taken within a round of turns, so noise of the machine hardly changes them. Reported are the median and the range
  of the middle half. Other scenarios report the median, the smallest and the largest figure.
  All keys exist before GETs are measured; a GET that misses makes the result invalid.
  Each table ends with the ratio of Nuthatch to the better of the newest Redis and the newest Valkey in the run.

Scenarios (--only NAME, may be given several times or as a,b)
  cpu      requests/s, p50, p99 and server CPU per operation: GET, SET, 90/10 Zipf mix; pipeline 1, 16, 64;
           values 16 B, 64 B, 1 KB, 16 KB; 64 B also while a third of the keys have a lifetime.
           The first fill of a new process is reported separately.
  counting what counting hot keys adds to the CPU of a node, for uniform GETs
  memory   resident bytes per key above the empty process, at 1 M and 10 M keys, without and with a lifetime
  pauses   latency at 5 M keys and half of the maximum load, while keys are added, expire and are evicted
  limit    10 minutes of values from 1 B to 1 MB at the memory limit: resident memory, share of data
  expiry   a stream of keys with lifetimes of 1 s to 60 s: expired keys in memory, CPU time
  start    time from the start of the process to its first reply

Options
  --quick              cpu only, 64 B, GET and SET, without memcached
  --only NAME          scenarios to run
  --servers A,B        servers: ${contenderNames.join(', ')} (default: all)
  --also PATH          also measures this redis-server or valkey-server, or main.js of another build of Nuthatch
  --node-args "ARGS"   arguments of the node command for Nuthatch, such as "--max-semi-space-size=16"
  --rounds N           rounds of cpu, counting and start (default 3, 6 and 9)
  --ops A,B            get, set, mix                          --pipelines 1,16,64
  --sizes 16,64,...    value sizes in bytes                   --connections N (default 50)
  --seconds S          cpu, counting: load for each server in a round (default 0.5 and 3)
  --minutes M          length of the limit scenario (default 10)
  --entries N          keys of cpu, memory and pauses (default 100,000, 10 M and 5 M). A load of cpu repeats after
                       200,000 pipelines or 384 MB, so it may reach only a random sample of them
  --server-core N      core of the servers (default 0)        --load-core N (default 1)
  --save NAME          write bench/results/<date>-NAME.json and the tables of docs/performance.md. A run with default
                       options does this without --save`;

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
    sizes: checks.numbers('sizes', list(values.sizes ?? (quick ? '64' : '16,64,1024,16384')), 1),
    connections: checks.number('connections', values.connections ?? '50', 1),
    seconds: numberIfGiven('seconds', values.seconds, 0.1),
    minutes: checks.number('minutes', values.minutes ?? '10', 0.1),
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
