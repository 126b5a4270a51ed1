/** Runs a scene of `npm run tool -- show` as a child process. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

export type Facts = Readonly<Record<string, number>>;

const program = fileURLToPath(new URL('../../demo/scenes/main.js', import.meta.url));
/** This is far longer than a scene takes. */
export const limitMs = 240_000;

/** Returns the facts of each column of the scene's table. */
export async function play(...args: readonly string[]): Promise<Record<string, Facts>> {
  const { stdout } = await promisify(execFile)(process.execPath, [program, ...args, '--json'], {
    timeout: limitMs,
  });
  return JSON.parse(stdout.trimEnd().split('\n').at(-1) as string);
}

/** Returns the facts of each of these ways. If the scene fails, this rejects with its output. */
export async function show(scene: string, ...ways: readonly string[]): Promise<Facts[]> {
  const facts = await play(scene, '--ways', ways.join(','));
  return ways.map((way) => facts[way] as Facts);
}
