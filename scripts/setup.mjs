// Prepares a checkout: it installs the dependencies if the lockfile has changed, and then builds.
//
// `npm start`, `npm test` and `npm run check` call this script first, so each of them works in a fresh clone. It
// imports no packages, because it runs before they are installed. To detect changes, it keeps a hash of the lockfile
// and of the Node.js ABI version in a stamp file in node_modules.

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = dirname(dirname(fileURLToPath(import.meta.url)));

const buildInfo = join(root, 'dist', '.build');
const compiler = join(root, 'node_modules', 'typescript', 'bin', 'tsc');
const commonjs = join(root, 'dist', 'commonjs', 'package.json');
const page = join(root, 'dist', 'dashboard-page', 'licenses.txt');
const lua = join(root, 'dist', 'lua', 'lua.wasm');
const oldestNode = 20;
/** With these retry settings, an install without a network fails within seconds. By default, npm retries for minutes. */
const installArguments = [
  'ci',
  '--include=dev',
  // The postprepare script of this package would build too early, and no dependency needs an install script.
  '--ignore-scripts',
  '--no-audit',
  '--no-fund',
  '--loglevel=error',
  '--prefer-offline',
  '--fetch-retries=1',
  '--fetch-retry-mintimeout=1000',
];

/**
 * Installs and builds as needed. If that fails, it throws an error whose message can be shown to the user. Without
 * `checksTypes`, the build takes half as long.
 */
export function setup({ checksTypes = true } = {}) {
  if (Number.parseInt(process.versions.node, 10) < oldestNode) {
    throw new Error(`Node.js ${process.versions.node} is too old. Install Node.js ${oldestNode} or newer.`);
  }
  install(root, 'the dependencies');
  build({ checksTypes });
}

/** Installs the packages in the lockfile of `folder` unless they are up to date. `what` names them in messages. */
export function install(folder, what, { timeoutMs } = {}) {
  const { file, text } = installStamp(folder);
  if (existsSync(file) && readFileSync(file, 'utf8') === text) return;
  const start = performance.now();
  process.stderr.write(`Installing ${what}. This may take a minute.\n`);
  run(npmCommand(), installArguments, 'npm ci', { cwd: folder, timeout: timeoutMs });
  writeFileSync(file, text);
  say(`Installed ${what}`, start);
}

/** Returns the path of the stamp file of `folder`, and the text that it contains when the packages are up to date. */
export function installStamp(folder) {
  const lock = readFileSync(join(folder, 'package-lock.json'));
  const text = createHash('sha256').update(lock).update(process.versions.modules).digest('hex');
  return { file: join(folder, 'node_modules', '.nuthatch-install'), text };
}

/** Compiles the files that have changed. If there were any, it also rebuilds the bundles. */
export function build({ checksTypes = true } = {}) {
  const before = newestBuild();
  const start = performance.now();
  if (before === 0) process.stderr.write('Building Nuthatch. This takes a few seconds.\n');
  run(process.execPath, [compiler, '-b', root, ...(checksTypes ? [] : ['--noCheck'])], 'The build (tsc -b)');
  const lockfileMs = statSync(join(root, 'package-lock.json')).mtimeMs;
  bundle('commonjs.mjs', commonjs, Math.max(newestBuild(), lockfileMs));
  // The compiler does not notice changes of the page's styles.
  bundle('dashboard-page.mjs', page, Math.max(newestBuild(), newestFile(join(root, 'src', 'dashboard'))));
  bundle('lua-engine.mjs', lua, lockfileMs);
  if (newestBuild() !== before) say('Built Nuthatch', start);
}

/** Runs a script, unless its `output` was written after `changedMs` and after the last change of the script. */
function bundle(script, output, changedMs) {
  const path = join(root, 'scripts', script);
  if (existsSync(output) && statSync(output).mtimeMs >= Math.max(changedMs, statSync(path).mtimeMs)) return;
  run(process.execPath, [path], `The build (${script})`);
}

function run(command, args, what, { cwd = root, timeout } = {}) {
  const done = spawnSync(command, args, {
    cwd,
    timeout,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    shell: process.platform === 'win32' && command.endsWith('.cmd'),
  });
  if (done.error?.code === 'ETIMEDOUT') throw new Error(`${what} did not finish within ${timeout / 1000} s.`);
  if (done.error) throw new Error(`${what} could not start: ${done.error.message}`);
  if (done.status === 0) return;
  const output = `${done.stdout}${done.stderr}`.trimEnd();
  if (output.includes('code EUSAGE')) {
    throw new Error(
      'package-lock.json does not match package.json. Run npm install, then npm run tool -- lockfile.',
    );
  }
  throw new Error(`${what} failed:\n${output}`);
}

function npmCommand() {
  return process.platform === 'win32' ? 'npm.cmd' : 'npm';
}

function newestBuild() {
  return newestFile(buildInfo);
}

function newestFile(directory) {
  if (!existsSync(directory)) return 0;
  const names = readdirSync(directory, { recursive: true });
  return Math.max(0, ...names.map((name) => statSync(join(directory, name)).mtimeMs));
}

function say(what, start) {
  process.stderr.write(`${what} in ${((performance.now() - start) / 1000).toFixed(1)} s.\n`);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  try {
    setup();
  } catch (error) {
    process.stderr.write(`${error.message}\n`);
    process.exitCode = 1;
  }
}
