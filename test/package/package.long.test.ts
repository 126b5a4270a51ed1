/**
 * Tests the package as a user installs it. It is packed, unpacked elsewhere, and used by its public names from ES
 * modules and CommonJS. It is also installed with npm, from the packed file, a git URL and a directory.
 */

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, test } from 'vitest';
import { npmEnvironment } from '../harness/npm-environment.js';
import { Command } from '../harness/run-nuthatch.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';
import { isFullRun } from '../harness/test-size.js';
import { checkout, DEPENDENCIES, manifest, names, run, unpackInto } from './packed-package.js';

const folder = mkdtempSync(join(tmpdir(), 'nuthatch-package-'));
const installed = join(folder, 'node_modules', 'nuthatch');
/** These flags make Node.js behave like version 20.0, in which `require` cannot load ES modules. */
const withoutRequiredModules = process.allowedNodeEnvironmentFlags.has('--experimental-require-module')
  ? ['--no-experimental-require-module']
  : [];
let tarball = '';
let server: TestServer;

beforeAll(async () => {
  ({ tarball } = unpackInto(folder));
  for (const name of Object.keys(manifest.dependencies)) {
    symlinkSync(join(checkout, 'node_modules', name), join(folder, 'node_modules', name));
  }
  server = await startNuthatch();
});

afterAll(async () => {
  await server?.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Writes a program into `place`, by default the directory where the package is installed, and returns its output. */
function runProgram(name: string, code: string, args: string[] = [], place = folder): string {
  mkdirSync(place, { recursive: true });
  writeFileSync(join(place, name), code);
  return run(process.execPath, [...withoutRequiredModules, name, ...args], place);
}

/** Installs the package into a new project with npm, checks that it works there, and returns what npm printed. */
function installFrom(source: string): string {
  const cwd = mkdtempSync(join(tmpdir(), 'nuthatch-project-'));
  try {
    writeFileSync(join(cwd, 'package.json'), '{}');
    // The log level is set because `npm run --silent` would pass its own on, and hide the warnings.
    const args = ['install', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=warn', source];
    const done = spawnSync('npm', args, { cwd, env: npmEnvironment(), encoding: 'utf8' });
    assert.equal(done.status, 0, done.stderr);
    const packages = readdirSync(join(cwd, 'node_modules')).filter((name) => !name.startsWith('.'));
    assert.deepEqual(
      packages.filter((name) => name !== 'nuthatch' && !DEPENDENCIES.includes(name)),
      [],
    );
    const program = "console.log(typeof require('nuthatch').createCache);";
    assert.equal(runProgram('app.cjs', program, [], cwd), 'function\n');
    assert.ok(run('npx', ['--no', '--', 'nuthatch', '--version'], cwd).includes(manifest.version));
    return done.stdout + done.stderr;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

test('the package has no script that npm counts as an install script', () => {
  for (const script of ['preinstall', 'install', 'postinstall', 'prepare'])
    assert.equal(manifest.scripts[script], undefined, script);
});

test('npm installs the packed file without a warning about scripts', () => {
  assert.doesNotMatch(installFrom(tarball), /script/i);
});

// npm builds the package from scratch here, which takes a minute.
if (isFullRun)
  test('npm builds the package when it installs it from a git URL', () => {
    // The repository is created from the working tree, so that the test also covers uncommitted changes.
    const repository = mkdtempSync(join(folder, 'repository-'));
    const git = (...args: string[]) =>
      run('git', ['-c', 'user.name=Test', '-c', 'user.email=test@example.org', ...args], repository);
    git('init', '--quiet');
    git('--work-tree', checkout, 'add', '--all');
    git('commit', '--quiet', '--no-gpg-sign', '--message', 'Add the working tree');
    installFrom(`git+${pathToFileURL(repository).href}`);
  });

if (isFullRun)
  test('a project can depend on a built checkout, as the demo shop does', () => {
    assert.doesNotMatch(installFrom(`file:${checkout}`), /script/i);
  });

if (isFullRun)
  test('npx runs the command in a built checkout', () => {
    const args = ['--cache', join(folder, 'npm-cache'), '--offline', 'nuthatch', '--version'];
    assert.ok(run('npx', args, checkout).includes(manifest.version));
  });

test('without the development dependencies, installing succeeds but packing fails', () => {
  const cwd = mkdtempSync(join(folder, 'clone-'));
  cpSync(join(checkout, 'package.json'), join(cwd, 'package.json'));
  mkdirSync(join(cwd, 'scripts'));
  for (const path of ['scripts/prepare.mjs', 'scripts/setup.mjs'])
    cpSync(join(checkout, path), join(cwd, path));
  run('npm', ['run', 'postprepare'], cwd);
  const { status, stderr } = spawnSync('npm', ['pack', '--foreground-scripts'], { cwd, encoding: 'utf8' });
  assert.equal(status, 1);
  assert.match(stderr, /development dependencies are missing\. Run npm run build\./);
});

test('a program that uses both import and require gets one copy, on every Node.js', () => {
  assert.ok(names.length > 0);
  const program = `
    import assert from 'node:assert/strict';
    import { createRequire } from 'node:module';
    const require = createRequire(import.meta.url);
    for (const name of ${JSON.stringify(names)}) {
      const [imported, required] = [await import(name), require(name)];
      assert.ok(Object.keys(required).length > 0, name);
      for (const [key, value] of Object.entries(required)) {
        assert.equal(imported[key], value, key);
        if (typeof value === 'function') assert.equal(value.name, key);
      }
    }
  `;
  runProgram('copies.mjs', program);
});

if (isFullRun)
  test('the types match the code in every module resolution of TypeScript', () => {
    const attw = join(checkout, 'node_modules', '@arethetypeswrong', 'cli', 'dist', 'index.js');
    run(process.execPath, [attw, tarball], folder);
  });

test('the types compile in a module and in CommonJS', () => {
  const code = names
    .map((name, i) => `import * as m${i} from '${name}';\nexport const n${i} = m${i};\n`)
    .join('');
  for (const file of ['types.mts', 'types.cts']) writeFileSync(join(folder, file), code);
  const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
  const types = ['--types', 'node', '--typeRoots', join(checkout, 'node_modules', '@types')];
  const options = ['--strict', '--noEmit', '--module', 'node18', '--target', 'es2023', ...types];
  run(process.execPath, [compiler, ...options, 'types.mts', 'types.cts'], folder);
});

/** This program stores a value if it receives one as an argument, and prints what it then reads through the cache. */
const application = `
  const [url, key, value] = process.argv.slice(2);
  const cache = createCache(url);
  cache
    .ready()
    .then(() => value && cache.set(key, value))
    .then(() => cache.getOrLoad(key, () => 'not in the cache'))
    .then(console.log)
    .finally(() => cache.close());
`;

function readsThroughServer(name: string, code: string): void {
  const args = [`redis://127.0.0.1:${server.port}`, name];
  assert.equal(runProgram(name, code, [...args, 'stored']), 'stored\n');
  assert.equal(runProgram(name, code, args), 'stored\n');
}

test('a module reads through the cache', () =>
  readsThroughServer('app.mjs', `import { createCache } from 'nuthatch';${application}`));

test('a CommonJS program reads through the cache', () =>
  readsThroughServer('app.cjs', `const { createCache } = require('nuthatch');${application}`));

test('the command, the node and the library report the version in package.json', () => {
  const program = `
    const cache = require('nuthatch').createCache({ url: '127.0.0.1:${server.port}', deadline: '10s' });
    cache.ready().then(() => {
      const socket = require('node:net').connect(${server.port}, '127.0.0.1');
      socket.on('close', () => cache.close()).pipe(process.stdout);
      socket.write(['INFO server', 'CLIENT LIST', 'QUIT', ''].join('\\r\\n'));
    });
  `;
  const texts = runProgram('version.cjs', program);
  const versions = [/nuthatch_version:(\S+)/, /lib-name=nuthatch lib-ver=(\S+)/].map(
    (one) => one.exec(texts)?.[1],
  );
  assert.deepEqual(
    versions,
    [manifest.version, manifest.version],
    'change src/engines/connection/library-version.ts and src/server/version.ts',
  );
  const command = run(process.execPath, [join(installed, manifest.bin.nuthatch), '--version'], folder);
  assert.ok(command.includes(manifest.version), command);
});

test('the installed package runs a Lua script', () => {
  const program = `
    require('nuthatch/server').startNode({ port: 0 }).then((node) => {
      const socket = require('node:net').connect(node.port, '127.0.0.1');
      socket.on('close', () => node.stop()).pipe(process.stdout);
      socket.write('EVAL "return 6 * 7" 0\\r\\nQUIT\\r\\n');
    });
  `;
  assert.equal(runProgram('script.cjs', program), ':42\r\n+OK\r\n');
});

for (const [format, line] of [
  ['json', /^\{"level":"info","time":"[^"]+","pid":\d+,.*"message":".+"\}$/m],
  ['human', /^\[\d\d:\d\d:\d\d\] INFO: .+$/m],
] as const)
  test(`the installed command writes its log in the format ${format}, although pino is not installed`, async (t) => {
    const command = new Command(['start', '--port', '0', '--log-format', format], {
      program: join(installed, manifest.bin.nuthatch),
    });
    t.onTestFinished(() => command.signal('SIGKILL'));
    await command.printed(/ready on/);
    // In the human format, the node starts with a banner. Reloading the settings makes it write a log line.
    command.signal('SIGHUP');
    await command.printed(line);
  }, 60_000);

test('the installed command serves the dashboard', async (t) => {
  const program = join(installed, manifest.bin.nuthatch);
  const command = new Command(['dashboard', '--port', `${server.port}`, '--dashboard-port', '0'], {
    program,
  });
  t.onTestFinished(() => command.signal('SIGKILL'));
  const [url] = await command.printed(/http:\S+/);
  assert.match(await (await fetch(`${url}page.js`)).text(), /Where is my data/);
});

test('the thread of a cluster node starts from a module and from CommonJS', () => {
  const use = `
    startTestCluster({ replicas: 0 }).then(async (cluster) => {
      console.log(cluster.urls.length);
      await cluster.stop();
    });
  `;
  for (const [name, taken] of [
    ['cluster.mjs', "import { startTestCluster } from 'nuthatch/testing';"],
    ['cluster.cjs', "const { startTestCluster } = require('nuthatch/testing');"],
  ] as const)
    assert.equal(runProgram(name, taken + use), '1\n');
});

test('the thread of the agent runs from the package', () => {
  const module = pathToFileURL(
    join(installed, 'dist/entries/esm/server/cluster/agent/main/agent-client.js'),
  ).href;
  const program = `
    import { AgentClient } from ${JSON.stringify(module)};
    const log = { debug() {}, info() {}, warn: console.error, error: console.error };
    const bus = { host: '127.0.0.1', port: 0 };
    const place = { folder: 'meta', host: '127.0.0.1', port: 7000, bus, security: { secret: '' }, zone: '', holdsData: true, seeds: [] };
    const thread = await AgentClient.start(place, log);
    console.log(thread.self.incarnation, (await thread.status()).role);
    await thread.close();
  `;
  assert.match(runProgram('agent.mjs', program), /^1-[0-9a-f]+ follower\n$/);
});
