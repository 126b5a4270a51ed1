/** Options and help of `npm run bench -- hotkey`. */
import { parseArgs } from 'node:util';
import { list, type OptionChecks, type Parsed, resolved } from '../options.js';
import { type WayName, wayNames, ways } from './ways.js';

export interface HotKeyBenchOptions {
  readonly only: readonly WayName[];
  readonly processes: number;
  /** Reads a second of all processes together. */
  readonly rate: number;
  readonly calmSeconds: number;
  readonly heatSeconds: number;
  /** Name of the results file; undefined: no file. */
  readonly save: string | undefined;
}

export const help = `npm run bench -- hotkey: measures the traffic on each node when one key becomes hot

  npm run bench -- hotkey                takes about 2 minutes
  npm run bench -- hotkey --quick        takes about 1 minute

Method
  The benchmark starts a Nuthatch cluster of 2 shards with 2 replicas each, and a Redis Cluster of the same size if
  Redis 7.0 or newer is installed. Client processes first read 1,000 keys equally often. Then one key gets 80 % of the
  reads. The result shows how many reads reach each node before the key is hot, just after that, and at the end.

Clients
${wayNames.map((name) => `  ${name.padEnd(14)} ${ways[name].title}`).join('\n')}

Options
  --quick          The same as --calm 2 --heat 5.
  --only A,B       The clients to measure (default: all).
  --processes N    The number of client processes (default: 4).
  --rate N         The reads per second of all processes together (default: 10000).
  --calm S         The seconds before the key becomes hot (default: 3).
  --heat S         The seconds for which the key is hot (default: 12).
  --save NAME      Save the results in bench/results, and update the table and plot in docs/benchmarks/client.md.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<HotKeyBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): HotKeyBenchOptions {
  return {
    only: checks.some('only', list(values.only ?? wayNames.join(',')), wayNames),
    processes: checks.number('processes', values.processes ?? '4', 1),
    rate: checks.number('rate', values.rate ?? '10000', 100),
    calmSeconds: checks.number('calm', values.calm ?? (values.quick ? '2' : '3'), 1),
    heatSeconds: checks.number('heat', values.heat ?? (values.quick ? '5' : '12'), 3),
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
      processes: text,
      rate: text,
      calm: text,
      heat: text,
      save: text,
    },
  }).values;
}
