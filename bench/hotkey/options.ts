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

export const help = `npm run bench -- hotkey: the load of each node when one key becomes hot

  npm run bench -- hotkey                about 2 minutes
  npm run bench -- hotkey --quick        half of that

What runs
  A cluster of 2 shards with 2 replicas each, as \`nuthatch up --shards 2 --replicas 2\` starts it, and one of Redis if
  redis-server 7.0 or newer is installed. Client processes read 1,000 keys evenly. Then 80 % of their reads are of one
  key. The result is how many reads reach each node before, in the first moments, and at the end.

Clients
${wayNames.map((name) => `  ${name.padEnd(14)} ${ways[name].title}`).join('\n')}

Options
  --quick               2 s of even reads and 5 s of heat
  --only A,B            clients (default: all)
  --processes N         client processes (default 4)
  --rate N              reads a second of all processes together (default 10000)
  --calm S              seconds before the heat (default 3)        --heat S   seconds of heat (default 12)
  --save NAME           write bench/results/<date>-NAME.json, and the table and plot of docs/client-performance.md`;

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
