/**
 * `npm run tool -- torture --engine nuthatch --interleavings 1000000 --seed 1`: see run.ts. Exits with 1 after a failure.
 */
import { parseArgs } from 'node:util';
import { exitOnSignals, numberOf, oneOf, optionsOf } from '../harness/command-line.js';
import { runTorture } from './run.js';
import { ENGINES } from './server.js';

exitOnSignals();

const help = `npm run tool -- torture [options]

Several processes load, write and delete the same few keys through the client library. Some of them
are killed and stopped meanwhile. A read that began after an acknowledged invalidation must not return
an older value. Exit code: 0 passed, 1 a read returned an older value.

  --engine NAME         ${ENGINES.slice(0, 4).join(', ')},
                        ${ENGINES.slice(4).join(', ')} (default nuthatch).
                        cluster: every 5 s a node is killed, stopped or cut off; cuts need root and
                        iproute2. redis-cluster, valkey-cluster: slots move all the time
  --interleavings N     ends after this number of interleavings (default 1000000)
  --seconds N           ends after this time (default 600)
  --processes N         number of processes (default 4)
  --keys N              number of keys (default 64): fewer cause more conflicts
  --near                keeps all values in the near cache. On Redis and Valkey, they may be as old as the
                        cache reports. Without this flag, the caches use the default near cache
  --no-near             turns the near cache off
  --small               gives one server so little memory that it always evicts values, and empties it
                        now and then
  --kill-primaries      kills a primary of a Redis or Valkey cluster every 10 s, and counts the
                        invalidations that asynchronous replication has lost
  --without-fence       stores loaded values even if their key was invalidated, which must fail
  --seed N              determines what the processes do (default: random), but not its timing

  npm run tool -- torture --engine redis --interleavings 100000 --seed 1
`;

const options = optionsOf(help, () => {
  const { values } = parseArgs({
    options: {
      engine: { type: 'string', default: 'nuthatch' },
      interleavings: { type: 'string', default: '1000000' },
      seconds: { type: 'string', default: '600' },
      seed: { type: 'string', default: String(Date.now() % 1_000_000) },
      processes: { type: 'string', default: '4' },
      keys: { type: 'string', default: '64' },
      near: { type: 'boolean', default: false },
      'no-near': { type: 'boolean', default: false },
      small: { type: 'boolean', default: false },
      'kill-primaries': { type: 'boolean', default: false },
      'without-fence': { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return 'help';
  if (values['kill-primaries'] && !/-cluster$/.test(values.engine)) {
    throw new Error(
      `--kill-primaries is for redis-cluster and valkey-cluster, not for --engine ${values.engine}`,
    );
  }
  if (values.small && (values.engine.endsWith('cluster') || values.engine === 'memory')) {
    throw new Error(`--small is for one server, not for --engine ${values.engine}`);
  }
  return {
    engine: oneOf('engine', values.engine, ENGINES),
    interleavings: numberOf('interleavings', values.interleavings, 1),
    seconds: numberOf('seconds', values.seconds, 1),
    seed: numberOf('seed', values.seed, 0),
    processes: numberOf('processes', values.processes, 1),
    keys: numberOf('keys', values.keys, 1),
    near: values['no-near'] ? 'off' : values.near ? 'all' : 'default',
    isSmall: values.small,
    killsPrimaries: values['kill-primaries'],
    hasFence: !values['without-fence'],
  } as const;
});

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};
const verdict = await runTorture({ ...options, endsWithViolation: false, print });
for (const line of verdict.lines) print(line);
for (const problem of verdict.problems) print(`FAILED: ${problem}`);
const passed = verdict.problems.length === 0 && verdict.violations === 0;
if (passed) print('passed');
process.exitCode = passed ? 0 : 1;
