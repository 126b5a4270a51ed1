/** Packs the package as it would be published, and unpacks it into a project. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const checkout = fileURLToPath(new URL('../../../', import.meta.url));
export const manifest = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
/** All packages that npm installs together with this one. */
export const DEPENDENCIES = ['commander', 'smol-toml'];
/** The public modules that have exports, such as `nuthatch/lru`. */
export const names = Object.keys(manifest.exports)
  .filter((name) => name !== './package.json' && name !== './register')
  .map((name) => `nuthatch${name.slice(1)}`);

/** Puts the package into the `node_modules` of a project, without its dependencies. `packed` lists its files. */
export function unpackInto(project: string): { tarball: string; packed: string[] } {
  const pack = run('npm', ['pack', '--json', '--ignore-scripts', '--pack-destination', project], checkout);
  const [{ filename, files }] = JSON.parse(pack);
  const tarball = join(project, filename);
  const installed = join(project, 'node_modules', 'nuthatch');
  mkdirSync(installed, { recursive: true });
  run('tar', ['-xzf', tarball, '--strip-components=1', '-C', installed], project);
  return { tarball, packed: files.map((file: { path: string }) => file.path) };
}

/** Runs a command that must succeed, and returns its output. */
export function run(command: string, args: string[], cwd: string): string {
  const done = spawnSync(command, args, { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
  assert.equal(done.status, 0, `${command} ${args.join(' ')} failed:\n${done.stdout}${done.stderr}`);
  return done.stdout;
}
