/** `npm run tool -- chaos`: see run.ts. Exit code 1 for a broken guarantee, 2 if it cannot run. */
import { parseArgs } from 'node:util';
import { exitOnSignals, numberOf, optionsOf } from '../harness/command-line.js';
import { missingRedis } from '../harness/servers.js';
import { type FaultName, faultNames, faultWords, resizes } from './faults.js';
import { networkProblem } from './network.js';
import { runChaos } from './run.js';
import type { ChaosVerdict } from './verdict.js';

exitOnSignals();

const DEFAULT_FAULTS = faultNames.filter((name) => name !== 'restart-all');

const help = `npm run tool -- chaos [options]

Starts six real nodes (three shards with one replica each) in network namespaces of this machine,
and clients that write, delete and read. Causes one fault after the other, and checks that no two
nodes accept writes for a shard at once, that no acknowledged write is lost without a reason, and
that no lock which a script has taken gets a second holder.
Needs Linux, root and iproute2.
Exit code: 0 passed, 1 a guarantee was broken, 2 cannot run.

  --faults A,B           faults to cause, repeated in this order
                         (default: all but restart-all, and no resizes with --against redis):
${faultNames.map((name) => `                ${name.padEnd(13)}${faultWords[name]}`).join('\n')}
  --rounds N             number of faults (default 24)
  --kills N              the same as --faults kill --rounds N
  --cut-seconds N        duration of a cut in seconds (default 20)
  --ack-writes WHO       option of the nodes: primary or replica (default primary)
  --without-lease-check  nodes write without a valid lease, which must cause violations
  --against redis        then does the same with Redis Cluster and its defaults. Needs
                         redis-server
  --keep-logs            keeps the logs of the nodes, and prints their folder
  --seed N               determines the faults and the written values, but not their timing
                         (default: random)

Columns of the result
  no writes              from the fault until another node has executed a write
  reads                  how long reads took within 5 s after the fault
  lost writes            acknowledged by the primary alone, at most 1 s before the fault. Any other
                         loss fails the run
  no replica in sync     when the fault came, as on a busy machine. Not counted in the columns of
                         times
  started empty          the shard, because the primary did not come back either

  npm run tool -- chaos --kills 100
  npm run tool -- chaos --faults cut --rounds 30 --ack-writes replica
  npm run tool -- chaos --kills 5 --against redis
`;

const options = optionsOf(help, () => {
  const { values } = parseArgs({
    options: {
      faults: { type: 'string' },
      rounds: { type: 'string' },
      kills: { type: 'string' },
      'cut-seconds': { type: 'string', default: '20' },
      'ack-writes': { type: 'string', default: 'primary' },
      'without-lease-check': { type: 'boolean', default: false },
      against: { type: 'string', default: 'nuthatch' },
      'keep-logs': { type: 'boolean', default: false },
      seed: { type: 'string', default: String(Date.now() % 1_000_000) },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return 'help';
  const { kills } = values;
  const against = oneOf('against', values.against, ['nuthatch', 'redis']);
  return {
    against,
    faults: faultsOf(kills === undefined ? values.faults : 'kill', against),
    rounds: numberOf('rounds', kills ?? values.rounds ?? '24', 1),
    cutMs: 1000 * numberOf('cut-seconds', values['cut-seconds'], 1),
    ackWrites: oneOf('ack-writes', values['ack-writes'], ['primary', 'replica']),
    checksLease: !values['without-lease-check'],
    keepsLogs: values['keep-logs'],
    seed: numberOf('seed', values.seed, 0),
  };
});

function oneOf<const T extends string>(name: string, text: string, choices: readonly T[]): T {
  const chosen = choices.find((one) => one === text);
  if (chosen === undefined) throw new Error(`--${name} is ${text}: give one of ${choices.join(', ')}`);
  return chosen;
}

/** Only Nuthatch clusters are resized. */
function faultsOf(text: string | undefined, against: 'nuthatch' | 'redis'): FaultName[] {
  const isPossible = (name: FaultName): boolean => against === 'nuthatch' || !resizes(name);
  if (text === undefined) return DEFAULT_FAULTS.filter(isPossible);
  return text.split(',').map((name) => oneOf('faults', name, faultNames.filter(isPossible)));
}

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};

const obstacle = networkProblem() ?? missingPrograms();
if (obstacle !== undefined) {
  print(obstacle);
  process.exit(2);
}
print(`seed ${options.seed}`);
const ours = await run('nuthatch');
const theirs = options.against === 'redis' ? await run('redis') : undefined;
const gaps = [ours, theirs].map((verdict) => verdict?.killGapMs);
if (gaps[0] !== undefined && gaps[1] !== undefined)
  print(
    `after a kill, Redis Cluster accepts no writes for ${(gaps[1] / gaps[0]).toFixed(1)} times as long (median)`,
  );
// Other products are only measured.
process.exitCode = isGood(ours) ? 0 : 1;

async function run(product: 'nuthatch' | 'redis'): Promise<ChaosVerdict> {
  const verdict = await runChaos({
    ...options,
    against: product,
    takesLocks: true,
    usesCollections: true,
    endsWithViolation: !options.checksLease,
    print,
  });
  for (const line of verdict.lines) print(line);
  for (const problem of verdict.problems) print(`FAILED: ${problem}`);
  if (isGood(verdict)) print('passed');
  return verdict;
}

function isGood({ problems, violations }: ChaosVerdict): boolean {
  return problems.length === 0 && violations === 0;
}

function missingPrograms(): string | undefined {
  if (options.against === 'nuthatch') return undefined;
  return missingRedis() || undefined;
}
