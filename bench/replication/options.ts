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
}

export const help = `npm run bench -- replication: the cost of a replica for its primary

What runs
  1. Reads at a replica right after a write at the primary: how many miss, and for how long. Also for redis-server with
     a replica, if it is installed.
  2. SETs to a single node (\`nuthatch start\`) and to a primary (\`nuthatch up --shards 1 --replicas 1\`) in turn, with
     100,000 keys and 50 connections: the CPU time per write of the process and of its main thread. First at fixed rates,
     then as fast as possible, in turns of 100 ms. Both nodes have one core, replica and load the other.
     Ratios are taken within a round.
  3. A full sync of an empty replica: how long it takes and blocks the event loops of both nodes.

Options
  --rates A,B          fixed rates, in writes a second (default 20000,40000)
  --pipelines A,B      lengths of the pipelines at full speed (default 1,16,64)
  --value N            bytes of a value (default 64)
  --rounds N           (default 5)                 --seconds S   load for each node in a round (default 2)
  --no-first-reads     skips part 1
  --full-sync MIB      size of the full sync (default 1024); 0 skips it`;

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
      'no-first-reads': { type: 'boolean' },
    },
  }).values;
}
