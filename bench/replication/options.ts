/** Options and help of `npm run bench -- replication`. */
import { parseArgs } from 'node:util';
import { list, type OptionChecks, type Parsed, resolved } from '../options.js';

export interface ReplicationBenchOptions {
  readonly pipelines: readonly number[];
  /** Writes a second, without pipelines. */
  readonly rates: readonly number[];
  readonly valueBytes: number;
  readonly rounds: number;
  readonly seconds: number;
  /** Whether to measure reads at the replica right after a write. */
  readonly firstReads: boolean;
  /** Amount of data for the full sync; 0: none. */
  readonly fullSyncMib: number;
  readonly syncValueBytes: number;
  /** Whether to run nothing but the full sync. */
  readonly onlySync: boolean;
  readonly onlyDeletes: boolean;
}

export const help = `npm run bench -- replication: the cost of a replica for its primary

The benchmark has four parts:
  1. It reads a key from a replica right after writing it to the primary, and reports how many reads miss and for how
     long. It does the same with Redis, if that is installed.
  2. It sends SET commands to a standalone node and to a primary with one replica in turn, with 100,000 keys and 50
     connections. It reports the CPU time of the process per write, first at fixed rates and then at the maximum rate. The
     measured nodes share one core, and the replica and the load generator share the other. Ratios are computed within
     each round.
  3. It measures the rate of DEL with redis-benchmark, on that primary and on the newest Valkey with a replica.
  4. It syncs an empty replica, and reports how long that takes and how long it blocks the event loops of both nodes.

Options
  --rates A,B          The fixed rates, in writes per second (default: 20000,40000).
  --pipelines A,B      The pipeline lengths at the maximum rate (default: 1,16,64).
  --value N            The size of a value in bytes (default: 64).
  --rounds N           The number of rounds (default: 5).
  --seconds S          How long each node is measured per round (default: 2).
  --no-first-reads     Skip part 1.
  --full-sync MIB      The amount of data in part 4 (default: 1024). 0 skips that part.
  --sync-value N       The size of a value in part 4, in bytes (default: 1024).
  --only-deletes       Run only part 3.
  --only-sync          Run only part 4.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<ReplicationBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): ReplicationBenchOptions {
  return {
    rates: checks.numbers('rates', list(values.rates ?? '20000,40000'), 1),
    pipelines: checks.numbers('pipelines', list(values.pipelines ?? '1,16,64'), 1),
    valueBytes: checks.number('value', values.value ?? '64', 1),
    rounds: checks.number('rounds', values.rounds ?? '5', 1),
    seconds: checks.number('seconds', values.seconds ?? '2', 0.1),
    firstReads: values['no-first-reads'] !== true,
    fullSyncMib: checks.number('full-sync', values['full-sync'] ?? '1024', 0),
    syncValueBytes: checks.integer('sync-value', values['sync-value'] ?? '1024', 1),
    onlySync: values['only-sync'] === true,
    onlyDeletes: values['only-deletes'] === true,
  };
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  return parseArgs({
    args: given,
    options: {
      help: { type: 'boolean', short: 'h' },
      rates: text,
      pipelines: text,
      value: text,
      rounds: text,
      seconds: text,
      'full-sync': text,
      'sync-value': text,
      'only-deletes': { type: 'boolean' },
      'only-sync': { type: 'boolean' },
      'no-first-reads': { type: 'boolean' },
    },
  }).values;
}
