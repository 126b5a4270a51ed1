/** `npm run bench -- adapters`: the CPU time that the Keyv store and the NestJS module add to a call of the cache. */
import { parseArgs } from 'node:util';
import { missingFramework } from '#test/harness/framework-project.js';
import { findContender, startServer } from '../node/servers.js';
import { type Parsed, resolved } from '../options.js';
import { askChild } from '../processes.js';
import { describeMachine, markdownTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';
import { type Answer, type Question, setups } from './adapters-process.js';

export const help = `npm run bench -- adapters: the CPU time that the Keyv store and the NestJS module add to a call

Each adapter call takes turns with the plain call that does the same, on 1,000 keys with values of about 1 KB and with 50
calls in flight. The benchmark needs NestJS: npm ci --prefix test/adapters/frameworks

Options
  --rounds N     The number of rounds (default: 41).
  --ms N         The length of one measurement in milliseconds (default: 20).`;

type Options = Pick<Question, 'rounds' | 'ms'>;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(args: string[]): Parsed<Options> {
  const text = { type: 'string' } as const;
  return resolved(
    () =>
      parseArgs({ args, options: { help: { type: 'boolean', short: 'h' }, rounds: text, ms: text } }).values,
    ({ rounds = '41', ms = '20' }, checks) => ({
      rounds: checks.integer('rounds', rounds, 1),
      ms: checks.number('ms', ms, 1),
    }),
  );
}

const SERVER_CORE = 0;
const CLIENT_CORE = 1;

export async function run(options: Options): Promise<number> {
  const contender = missingFramework('@nestjs/core') || findContender('nuthatch');
  if (typeof contender === 'string') {
    console.error(contender);
    return 1;
  }
  describeMachine();
  const server = await startServer(contender, { core: SERVER_CORE, maxMemoryBytes: 256 * 2 ** 20 });
  const rows = new Map<string, string[]>();
  for (const setup of setups) {
    const script = new URL('./adapters-process.js', import.meta.url);
    const answer = await askChild<Question, Answer>(CLIENT_CORE, script, {
      ...options,
      setup,
      port: server.port,
    });
    for (const [name, { plain, adapter }] of Object.entries(answer)) {
      const cell = `${ratioSpread(adapter, plain).median.toFixed(2)} × ${median(plain).toFixed(2)} µs`;
      rows.set(name, [...(rows.get(name) ?? [name]), cell]);
    }
  }
  await server.stop();
  console.log("The client's CPU time per adapter call, as a multiple of the time of the plain call.");
  console.log(markdownTable(['', ...setups], [...rows.values()]));
  return 0;
}
