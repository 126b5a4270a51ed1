/** The options of `npm run bench -- failover`. */
import { parseArgs } from 'node:util';
import type { RivalPaths } from '../node/servers.js';
import { list, type OptionChecks, type Parsed, resolved } from '../options.js';

export const FAULTS = ['kill', 'cut'] as const;
export type Fault = (typeof FAULTS)[number];

export const SHORTEST_LEASE_MS = 500;

export interface FailoverBenchOptions extends RivalPaths {
  readonly faults: readonly Fault[];
  readonly rounds: number;
  /** If this is set, the benchmark counts needless failovers instead of timing real ones. */
  readonly soakMinutes: number | undefined;
  /** Calls per second during the soak. */
  readonly rate: number;
  /** The name of the results file, or undefined for no file. */
  readonly save: string | undefined;
}

export const help = `npm run bench -- failover: measures how long a shard cannot be written after its primary has failed

The benchmark takes about 6 minutes. It runs three shards with one replica each, on Nuthatch, Redis and Valkey. A primary
is killed (SIGKILL), or cut off from the network. A client then sends SET and DEL to the replica until they are
acknowledged. Each Nuthatch node runs under a supervisor. Cuts need root and iproute2, and are skipped otherwise.

Options
  --faults A,B     The faults to time: ${FAULTS.join(', ')} (default: both).
  --rounds N       How many failovers are timed in the main cases (default: 5). Slower cases get fewer.
  --redis PATH     The redis-server to compare with, or "none" (default: the newest from conda-forge).
  --valkey PATH    The valkey-server to compare with, or "none" (default: the newest from conda-forge).
  --soak MINUTES   Cause no fault. Send traffic to a cluster with a write lease of ${SHORTEST_LEASE_MS} ms, and count its failovers.
                   The exit code is 1 if there is one.
  --rate N         Calls per second during the soak (default: 2000).
  --save NAME      Save the results in bench/results, and update the table in docs/benchmarks/server.md.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<FailoverBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(args: string[]) {
  const text = { type: 'string' } as const;
  const texts = { faults: text, rounds: text, redis: text, valkey: text, soak: text, rate: text, save: text };
  return parseArgs({ args, options: { help: { type: 'boolean', short: 'h' }, ...texts } }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): FailoverBenchOptions {
  return {
    faults: values.faults === undefined ? FAULTS : checks.some('faults', list(values.faults), FAULTS),
    rounds: checks.number('rounds', values.rounds ?? '5', 1),
    redis: values.redis,
    valkey: values.valkey,
    soakMinutes: values.soak === undefined ? undefined : checks.number('soak', values.soak, 0.1),
    rate: checks.number('rate', values.rate ?? '2000', 1),
    save: values.save,
  };
}
