/** Builds earlier versions from the git history, to test that their nodes, data and programs still work. */
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import type { createCache } from '#layers/client';
import { sized } from './test-size.js';

/** The released commits, oldest first. */
export const RELEASES = ['e1778740'];
export const PREVIOUS_RELEASE = RELEASES[RELEASES.length - 1];
/** The usual run builds only the newest release. */
export const TESTED_RELEASES = sized({ usual: RELEASES.slice(-1), full: RELEASES });

/** The layers that the package exports. Older versions lack some of them, and some of the build scripts. */
const LAYERS = ['adapters', 'cli', 'client', 'lru', 'metrics', 'postgres', 'testing'].map(
  (name) => `src/${name}`,
);
const BUILD_SCRIPTS = ['scripts/commonjs.mjs', 'scripts/dashboard-page.mjs', 'scripts/lua-engine.mjs'];
const checkout = fileURLToPath(new URL('../../../', import.meta.url));
const builds = join(checkout, 'dist', 'releases');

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
  /** Imports one of its compiled files, such as `client/index.js`. */
  load<T>(path: string): Promise<T>;
}

/** Returns a release. It is built on first use, and kept in dist/releases for other tests and later runs. */
export async function buildRelease(commit: string): Promise<Release> {
  const hash = execFileSync('git', ['rev-parse', `${commit}^{commit}`], { cwd: checkout, encoding: 'utf8' });
  const directory = join(builds, hash.trim());
  if (!existsSync(directory)) await build(commit, directory);
  const load = (path: string) => import(pathToFileURL(join(directory, 'dist', path)).href);
  const { createCache } = await load('client/index.js');
  // The command in bin/ starts twice as fast, but the first release does not have it.
  const command = join(directory, 'bin', 'nuthatch.mjs');
  const program = existsSync(command) ? command : join(directory, 'dist', 'cli', 'main.js');
  return { program, createCache, load };
}

/**
 * The directory appears only when the build is complete, because another test process may need the same release. The
 * compiler must not block this process, which may be running the nodes of a test cluster.
 */
async function build(commit: string, target: string): Promise<void> {
  mkdirSync(builds, { recursive: true });
  const directory = mkdtempSync(join(builds, 'building-'));
  try {
    const run = (program: string, ...args: string[]) =>
      promisify(execFile)(program, args, { cwd: directory });
    await run('git', '-C', checkout, 'archive', '-o', join(directory, 'source.tar'), commit);
    await run('tar', '-xf', 'source.tar');
    rmSync(join(directory, 'source.tar'));
    symlinkSync(join(checkout, 'node_modules'), join(directory, 'node_modules'), 'junction');
    const has = (path: string) => existsSync(join(directory, path));
    const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
    await run(process.execPath, compiler, '-b', '--noCheck', ...LAYERS.filter(has));
    for (const script of BUILD_SCRIPTS.filter(has)) await run(process.execPath, script);
    renameSync(directory, target);
  } catch (error) {
    if (!existsSync(target)) throw error;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
