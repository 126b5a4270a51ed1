/** Builds earlier versions from the git history, to test that their nodes, data and programs still work. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { createCache } from '#layers/client';

export const RELEASES = ['2c77fa8', 'b02eca97'];

/** The layers that the package exports. The oldest version lacks some of them. */
const LAYERS = ['src/cli', 'src/client', 'src/lru', 'src/metrics', 'src/testing'];
const checkout = fileURLToPath(new URL('../../../', import.meta.url));

/** Returns the reason to skip a test if the commit is not in the history. A shallow clone fetches it first. */
export function missingRelease(commit: string): string | false {
  const git = (...args: string[]) => spawnSync('git', args, { cwd: checkout, timeout: 60_000 }).status === 0;
  const exists = () => git('cat-file', '-e', `${commit}^{commit}`);
  return (
    !(exists() || (git('fetch', '-q', '--unshallow') && exists())) && `commit ${commit} is not in this clone`
  );
}

export interface Release {
  /** The path of its command line program. */
  readonly program: string;
  readonly createCache: typeof createCache;
  remove(): void;
}

export async function buildRelease(commit: string): Promise<Release> {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-released-'));
  const archive = execFileSync('git', ['archive', commit], { cwd: checkout, maxBuffer: 2 ** 28 });
  execFileSync('tar', ['-x', '-C', directory], { input: archive });
  symlinkSync(join(checkout, 'node_modules'), join(directory, 'node_modules'));
  const has = (path: string) => existsSync(join(directory, path));
  const run = (...args: string[]) => execFileSync(process.execPath, args, { cwd: directory });
  run(join(checkout, 'node_modules', 'typescript', 'bin', 'tsc'), '-b', ...LAYERS.filter(has));
  if (has('scripts/commonjs.mjs')) run('scripts/commonjs.mjs');
  const library = await import(pathToFileURL(join(directory, 'dist', 'client', 'index.js')).href);
  return {
    program: join(directory, 'dist', 'cli', 'main.js'),
    createCache: library.createCache,
    remove: () => rmSync(directory, { recursive: true, force: true }),
  };
}
