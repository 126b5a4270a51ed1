/** Options and help of `npm run bench -- lru`. */
import { parseArgs } from 'node:util';
import { list, type OptionChecks, type Parsed, resolved } from '../options.js';

export const valueKinds = ['string', 'bytes'] as const;
export type ValueKind = (typeof valueKinds)[number];

export interface LruBenchOptions {
  /** Sizes of the cache: the number of average entries that fit into its budget without overhead. */
  readonly entries: readonly number[];
  readonly values: readonly ValueKind[];
  readonly rounds: number;
  /** Length of the get phase. */
  readonly seconds: number;
  /** Name of the results file; undefined: no file. */
  readonly save: string | undefined;
}

export const help = `npm run bench -- lru: compares nuthatch/lru with the npm package lru-cache, at the same memory budget

  npm ci --prefix bench/rivals            installs lru-cache
  npm run bench -- lru --quick            runs 3 rounds with 100,000 entries, in about 3 minutes
  npm run bench -- lru --save lru         runs everything, in about an hour, and needs 10 GB of free memory

Method
  There are twice as many keys as fit into the cache, and they follow a Zipf distribution with exponent 0.9. Values have
  64 bytes to 4 KB (log-uniform). In each round, the caches take turns, each in a new process, and run three phases:
    fill    sets every key once, from the rarest to the most frequent
    trace   gets a key and sets it after a miss, as an application does, and measures throughput and hit ratio
    get     gets the most frequent tenth of the keys, and measures throughput
  lru-cache counts only keys and values against its budget (key.length + value.length), as its users configure it.
  nuthatch/lru counts all the memory that it uses. The resident memory shows what each one really takes.

  Garbage collection pauses are read from perf_hooks and from --trace-gc. A stall is the longest time that 32 operations
  took, for any reason. An idle process runs at the same time, to show the noise of the machine.

Options
  --quick              Run 3 rounds of 2 s with 100,000 entries.
  --entries A,B        The numbers of entries (default: 100000,5000000).
  --values A,B         The types of values: string, bytes.
  --rounds N           The number of rounds (default: 5).
  --seconds S          The length of the get phase (default: 5).
  --save NAME          Save the results in bench/results, and update the table in docs/benchmarks/client.md.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<LruBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): LruBenchOptions {
  return {
    entries: checks.numbers(
      'entries',
      list(values.entries ?? (values.quick ? '100000' : '100000,5000000')),
      1000,
    ),
    values: checks.some('values', list(values.values ?? valueKinds.join(',')), valueKinds),
    rounds: checks.number('rounds', values.rounds ?? (values.quick ? '3' : '5'), 1),
    seconds: checks.number('seconds', values.seconds ?? (values.quick ? '2' : '5'), 0.1),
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
      entries: text,
      values: text,
      rounds: text,
      seconds: text,
      save: text,
    },
  }).values;
}
