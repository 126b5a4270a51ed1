/** Options and help of `npm run bench -- move`. */
import { parseArgs } from 'node:util';
import type { RivalPaths } from '../node/servers.js';
import { type OptionChecks, type Parsed, resolved } from '../options.js';

export interface MoveBenchOptions extends RivalPaths {
  /** The size of the keys and values that move. The first shard holds twice as much. */
  readonly mib: number;
  readonly valueBytes: number;
  readonly replicas: number;
  readonly rounds: number;
  /** The name of the results file, or undefined if the results are not saved. */
  readonly save: string | undefined;
}

export const help = `npm run bench -- move: how long it takes to move slots to a new shard, beside Redis and Valkey

Each round starts a new cluster with one shard, fills it, and adds a second shard, which takes half of the slots. Redis and
Valkey then get the same keys and values, and move the same slots with CLUSTER MIGRATION and CLUSTER MIGRATESLOTS. The time
runs from the first copied data until the new shard owns the slots and its replicas have all keys. No process is pinned to
a core.

The default run needs about 8 GB of memory.

Options
  --size MIB      The size of the keys and values that move (default: 1024).
  --value N       The size of a value in bytes (default: 1024).
  --replicas N    The number of replicas per shard (default: 1).
  --rounds N      The number of rounds (default: 3).
  --redis PATH    A redis-server of version 8.4 or newer, or "none" (default: the newest one on conda-forge).
  --valkey PATH   A valkey-server of version 9 or newer, or "none" (default: the newest one on conda-forge).
  --save NAME     Save the results in bench/results, and update the table in docs/benchmarks/server.md.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<MoveBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  const help = { type: 'boolean', short: 'h' } as const;
  return parseArgs({
    args: given,
    options: {
      help,
      size: text,
      value: text,
      replicas: text,
      rounds: text,
      redis: text,
      valkey: text,
      save: text,
    },
  }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): MoveBenchOptions {
  return {
    mib: checks.number('size', values.size ?? '1024', 16),
    valueBytes: checks.integer('value', values.value ?? '1024', 1),
    replicas: checks.integer('replicas', values.replicas ?? '1', 0),
    rounds: checks.integer('rounds', values.rounds ?? '3', 1),
    redis: values.redis,
    valkey: values.valkey,
    save: values.save,
  };
}
