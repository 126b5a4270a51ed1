/** `npm run tool -- fuzz --minutes 10 --bad 200 --seed 1 --rate 200`: see run.ts. Exits with 1 when the run failed. */
import { parseArgs } from 'node:util';
import { numberOf, optionsOf } from '../harness/command-line.js';
import { runFuzz } from './run.js';

const help = `npm run tool -- fuzz [options]

Bad clients send garbage, incomplete commands and floods to a node, and break their connections.
Meanwhile a good client checks its replies and measures their latency.
Exit code: 1 if the node ends, replies wrongly, keeps growing or delays the good client.

  --minutes N     duration of the run in minutes (default 10)
  --bad N         number of bad clients (default 200)
  --rate N        actions of all bad clients together per second (default 200)
  --seed N        determines the actions (default: random)

  npm run tool -- fuzz --minutes 1 --seed 1
`;

const options = optionsOf(help, () => {
  const { values } = parseArgs({
    options: {
      minutes: { type: 'string', default: '10' },
      bad: { type: 'string', default: '200' },
      seed: { type: 'string', default: String(Date.now() % 1_000_000) },
      rate: { type: 'string', default: '200' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return 'help';
  return {
    minutes: numberOf('minutes', values.minutes, 0.01),
    badClients: numberOf('bad', values.bad, 1),
    seed: numberOf('seed', values.seed, 0),
    actsPerSecond: numberOf('rate', values.rate, 1),
  };
});

const print = (line: string) => process.stdout.write(`${line}\n`);
const { minutes, badClients, seed, actsPerSecond } = options;
print(
  `fuzzing for ${minutes} minutes with seed ${seed}: ${badClients} bad clients, ${actsPerSecond} actions per second`,
);
const verdict = await runFuzz({ ...options, print });
for (const line of verdict.lines) print(line);
for (const problem of verdict.problems) print(`FAILED: ${problem}`);
if (verdict.problems.length === 0) print('passed');
process.exitCode = verdict.problems.length === 0 ? 0 : 1;
