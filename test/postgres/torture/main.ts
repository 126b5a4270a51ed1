/** The command line of `npm run tool -- torture-postgres`. run.ts describes the test. */
import { parseArgs } from 'node:util';
import { exitOnSignals, numberOf, oneOf, optionsOf } from '../../harness/command-line.js';
import { type EngineName, engines } from './engines.js';
import { faults, faultsOf } from './faults.js';
import { type MutantName, mutants } from './mutants.js';
import { runTorture } from './run.js';
import { QUIET_ROWS } from './schema.js';

exitOnSignals();

const help = `npm run tool -- torture-postgres [options]

Three processes read through nuthatch/postgres while rows change and faults are injected. Nobody deletes
a key. They also read and write through caching pools, take locks and work on a job queue. The exit code
is 1 if a read misses a commit that it must see, if a query fails while the database works, or if
something does not heal.

  --engine NAME     ${Object.keys(engines).join(', ')} (default: nuthatch)
  --seconds N       repeats the faults for this long, but injects each at least once (default: 60)
  --faults A,B      injects only these faults (default: all that apply to the engine)
  --rows N          the size of the large transaction (default: 1000000)
  --mutant NAME     removes a rule, and stops at the first violation; the names are in
                    src/postgres/mutants.testkit.ts, and, with the prefix "queries." or "channel.", in
                    src/postgres/queries/mutants.testkit.ts and test/postgres/torture/mutants.ts
  --seed N          determines the order of the faults, but not their timing (default: random)
  --verbose         also prints the faults, and what the processes have logged

The faults are:
${Object.keys(faults)
  .map((name) => `  ${name}`)
  .join('\n')}
`;

const options = optionsOf(help, () => {
  const { values } = parseArgs({
    options: {
      engine: { type: 'string', default: 'nuthatch' },
      seconds: { type: 'string', default: '60' },
      faults: { type: 'string' },
      rows: { type: 'string', default: '1000000' },
      mutant: { type: 'string' },
      seed: { type: 'string', default: String(Date.now() % 1_000_000) },
      verbose: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return 'help';
  const engine = oneOf('engine', values.engine, Object.keys(engines) as EngineName[]);
  const possible = faultsOf(engine);
  return {
    engine,
    seconds: numberOf('seconds', values.seconds, 0),
    faults: values.faults?.split(',').map((name) => oneOf('faults', name, possible)) ?? possible,
    rows: numberOf('rows', values.rows, QUIET_ROWS),
    mutant:
      values.mutant === undefined
        ? undefined
        : oneOf('mutant', values.mutant, Object.keys(mutants) as MutantName[]),
    seed: numberOf('seed', values.seed, 0),
    isVerbose: values.verbose,
  };
});

const { timeline, summary, problems } = await runTorture(options);
const results = problems.length === 0 ? ['passed'] : problems.map((problem) => `\nFAILED: ${problem}`);
process.stdout.write(`${[...(options.isVerbose ? timeline : []), ...summary, ...results].join('\n')}\n`);
process.exitCode = problems.length === 0 ? 0 : 1;
