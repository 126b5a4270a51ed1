/** The command line of `npm run tool -- soak`. run.ts describes the test. */
import { parseArgs } from 'node:util';
import { numberOf, oneOf, optionsOf } from '../harness/command-line.js';
import { type FaultName, faults } from './faults.js';
import { runSoak } from './run.js';

const names = Object.keys(faults) as FaultName[];

const help = `npm run tool -- soak [options]

Four processes use the features of the library together, on one cluster and one PostgreSQL, while faults
alternate with calm periods. Every read is judged, and every load must have a cause. Use a quiet machine.
The exit code is 1 if anything has failed, and otherwise 130 if a signal has ended the run.

  --minutes N     starts further faults until this time has passed (default: 60)
  --seed N        determines the order and the lengths of the faults (default: random)
  --calm N        the length of a calm period in seconds (default: 25)
  --pace N        multiplies the rates of random reads and writes (default: 1)
  --faults A,B    injects only these faults (default: all)
  --sabotage      skips deletes and forces needless loads, so that the run must fail

The faults are:
${names.map((name) => `  ${name}`).join('\n')}
`;

const options = optionsOf(help, () => {
  const { values } = parseArgs({
    options: {
      minutes: { type: 'string', default: '60' },
      seed: { type: 'string', default: String(Date.now() % 1_000_000) },
      calm: { type: 'string', default: '25' },
      pace: { type: 'string', default: '1' },
      faults: { type: 'string', default: names.join(',') },
      sabotage: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return 'help';
  return {
    minutes: numberOf('minutes', values.minutes, 0),
    seed: numberOf('seed', values.seed, 0),
    calmMs: numberOf('calm', values.calm, 1) * 1_000,
    pace: numberOf('pace', values.pace, 0.1),
    faults: values.faults.split(',').map((name) => oneOf('faults', name, names)),
    isSabotaged: values.sabotage,
  };
});

const interrupted = new Promise<void>((resolve) => {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => {
      process.exitCode = 130;
      resolve();
    });
});
if (!(await runSoak(options, interrupted))) process.exitCode = 1;
process.exit();
