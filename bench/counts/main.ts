/** `npm run bench -- counts`: the promises, timers, socket writes, scripts and allocated bytes of a delete and of a miss. */
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { type Contender, findRivals, startServer, thisBuild, titleOf } from '../node/servers.js';
import { type Parsed, resolved, userPath } from '../options.js';
import { askChild } from '../processes.js';
import { markdownTable } from '../results.js';
import type { Answer, Question } from './counting-process.js';

export interface CountsOptions {
  readonly baselines: readonly string[];
  readonly server: string | undefined;
  readonly quick: boolean;
}

const thisCheckout = fileURLToPath(new URL('../../../', import.meta.url));
const SCRIPT = new URL('counting-process.js', import.meta.url);

export const help = `npm run bench -- counts: counts what a delete and a miss create and send, on a Nuthatch node and on Valkey

The cache has default options, and the values have 1 KB. Unlike a timing, the counts hardly depend on the machine.

Options
  --baseline DIR     Also count with the library of another checkout, which must be built. It can be repeated.
  --quick            Skip most of the warm-up, so that the allocated bytes are too high.
  --server PROGRAM   Use this redis-server or valkey-server (default: the newest Valkey of conda-forge).`;

export function parseOptions(given: string[]): Parsed<CountsOptions> {
  const options = {
    help: { type: 'boolean', short: 'h' },
    server: { type: 'string' },
    quick: { type: 'boolean' },
    baseline: { type: 'string', multiple: true },
  } as const;
  return resolved(
    () => parseArgs({ args: given, options }).values,
    ({ baseline = [], server, quick = false }) => ({ baselines: baseline.map(userPath), server, quick }),
  );
}

export async function run({ baselines, server, quick }: CountsOptions): Promise<number> {
  const rows: string[][] = [];
  for (const contender of [thisBuild(), ...findRivals({ redis: 'none', valkey: server })])
    for (const checkout of [...baselines, thisCheckout]) {
      const place = titleOf(contender) + (checkout === thisCheckout ? '' : ` @${basename(checkout)}`);
      for (const [call, counts] of Object.entries(await countOn(contender, checkout, quick))) {
        const { promises, timers, writes, scripts, bytes } = counts;
        const cells = [promises, timers, writes, scripts, bytes / 1024].map((count) => count.toFixed(1));
        rows.push([place, call, ...cells]);
      }
    }
  console.log(
    markdownTable(['', '', 'promises', 'timers', 'socket writes', 'scripts', 'allocated, KB'], rows),
  );
  return 0;
}

async function countOn(contender: Contender, checkout: string, quick: boolean): Promise<Answer> {
  const server = await startServer(contender, { core: 0, maxMemoryBytes: 64 * 1024 ** 2 });
  return askChild<Question, Answer>(1, SCRIPT, {
    checkout,
    port: server.port,
    warmUpRounds: quick ? 1 : 15,
  }).finally(() => server.stop());
}
