/** `npm run bench -- starts`: how long a new process needs for its first hit, compared with node-redis. */
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { ask } from '#test/harness/node-info.js';
import { findRivals, startServer } from '../node/servers.js';
import { type Parsed, resolved } from '../options.js';
import { markdownTable } from '../results.js';
import { median } from '../statistics.js';
import type { Start } from './starting-process.js';

const SCRIPT = fileURLToPath(new URL('starting-process.js', import.meta.url));
const LIBRARIES = ['redis', 'nuthatch'];
const ROUNDS = 9;

export const help = `npm run bench -- starts: measures the cold start of a process with node-redis and with Nuthatch

Each process loads its library with require, connects to Valkey, and reads one key. The results are the medians of ${ROUNDS} processes.`;

export function parseOptions(given: string[]): Parsed<object> {
  return resolved(
    () => parseArgs({ args: given, options: { help: { type: 'boolean', short: 'h' } } }).values,
    () => ({}),
  );
}

export async function run(): Promise<number> {
  const [valkey] = findRivals({ redis: 'none' });
  if (valkey === undefined) return 2;
  const { port } = await startServer(valkey, { core: undefined, maxMemoryBytes: 64 * 1024 ** 2 });
  await ask(port, 'SET', 'name', '"Ada"');
  const start = (library: string): Start =>
    JSON.parse(
      execFileSync(process.execPath, [SCRIPT, library, `redis://127.0.0.1:${port}`], { encoding: 'utf8' }),
    );
  const rounds = Array.from({ length: ROUNDS }, () => LIBRARIES.map(start));
  const rows = LIBRARIES.map((library, at) => [
    library,
    ...(['importMs', 'firstHitMs', 'residentMb'] as const).map((field) =>
      median(rounds.map((starts) => starts[at][field])).toFixed(0),
    ),
  ]);
  console.log(markdownTable(['', 'import, ms', 'connect and first hit, ms', 'memory, MB'], rows));
  return 0;
}
