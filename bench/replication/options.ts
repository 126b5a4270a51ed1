/** Options and help of `npm run bench -- replication`. */
import { parseArgs } from 'node:util';
import { list, type OptionChecks, type Parsed, resolved } from '../options.js';

const partNames = ['lag', 'writes', 'deletes', 'sync'] as const;
export type PartName = (typeof partNames)[number];

export interface ReplicationBenchOptions {
  readonly only: readonly PartName[];
  readonly pipelines: readonly number[];
  /** Writes a second, without pipelines. */
  readonly rates: readonly number[];
  readonly valueBytes: number;
  readonly rounds: number;
  readonly seconds: number;
  /** The amount of data for the full sync. */
  readonly fullSyncMib: number;
  readonly syncValueBytes: number;
  /** The name of the results file, or undefined if the results are not saved. */
  readonly save: string | undefined;
}

export const help = `npm run bench -- replication: what a replica costs, beside the newest Redis and Valkey

If micromamba is installed, the benchmark downloads Redis and Valkey from conda-forge. Otherwise it measures only Nuthatch.
The primaries share one core, and the replicas share the other with the load generator. Ratios are computed within each
round.

Parts
  lag       Reads a key from a replica right after writing it to the primary, and reports how many reads miss and for how
            long.
  writes    The CPU time per SET of a standalone server and of a primary with one replica, with 50 connections. It is
            measured first at fixed rates, and then at the maximum rate.
  deletes   The rate and the latency of DEL on a primary. Redis and Valkey are measured with and without WAIT 1.
  sync      How long a full sync of an empty replica takes, and the slowest PING to the primary meanwhile.

Options
  --only A,B           The parts to run (default: all).
  --rates A,B          The fixed rates, in writes per second (default: 20000,40000).
  --pipelines A,B      The pipeline lengths at the maximum rate (default: 1,16,64).
  --value N            The size of a value for writes, in bytes (default: 64).
  --rounds N           The number of rounds for writes and deletes (default: 5).
  --seconds S          How long each server is measured per round of writes (default: 2).
  --full-sync MIB      The amount of data for sync (default: 1024).
  --sync-value N       The size of a value for sync, in bytes (default: 1024).
  --save NAME          Save the results in bench/results, and update the tables in docs/benchmarks/server.md.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<ReplicationBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): ReplicationBenchOptions {
  return {
    only: checks.some('only', list(values.only ?? partNames.join()), partNames),
    rates: checks.numbers('rates', list(values.rates ?? '20000,40000'), 1),
    pipelines: checks.numbers('pipelines', list(values.pipelines ?? '1,16,64'), 1),
    valueBytes: checks.number('value', values.value ?? '64', 1),
    rounds: checks.number('rounds', values.rounds ?? '5', 1),
    seconds: checks.number('seconds', values.seconds ?? '2', 0.1),
    fullSyncMib: checks.number('full-sync', values['full-sync'] ?? '1024', 1),
    syncValueBytes: checks.integer('sync-value', values['sync-value'] ?? '1024', 1),
    save: values.save,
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
      only: text,
      save: text,
    },
  }).values;
}
