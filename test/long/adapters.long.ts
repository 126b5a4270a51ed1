/** Runs the Keyv store and the NestJS module in the real frameworks. The test programs are in test/frameworks. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, fork } from 'node:child_process';
import { on } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import type { CacheOptions } from '#layers/client';
import { createFrameworkProject, missingFramework } from '../harness/framework-project.js';
import { installed, missingRedis, startNuthatch } from '../harness/servers.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { clusterEngine, type ModelEngine, nodeEngine, redisEngine, urlOf } from '../model/engines.js';

const tools = fileURLToPath(new URL('../../../node_modules/', import.meta.url));
const compile = [
  join(tools, 'typescript', 'bin', 'tsc'),
  ...['--strict', '--skipLibCheck', '--module', 'nodenext', '--target', 'es2023'],
  ...[
    '--experimentalDecorators',
    '--emitDecoratorMetadata',
    '--types',
    'node',
    '--typeRoots',
    join(tools, '@types'),
  ],
];

function projectFor(t: TestContext, files: Record<string, string>, workspace?: string): string {
  const project = createFrameworkProject(files, workspace);
  t.after(() => rmSync(project, { recursive: true, force: true }));
  return project;
}

/** Runs Node.js in a project, and returns its output. It rejects unless the process exits by itself, with the code 0. */
function runNode(cwd: string, args: readonly string[], variables: NodeJS.ProcessEnv = {}): Promise<string> {
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined, NO_COLOR: '1', ...variables };
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { cwd, env, timeout: 300_000 }, (error, output) =>
      error === null ? resolve(output) : reject(new Error(`${error.message}\n${output}`)),
    );
  });
}

describe('the adapters', { concurrency: 2, skip: missingRedis() || missingFramework('keyv') }, () => {
  const engines = new Map<string, ModelEngine>();
  const storages = (): [string, CacheOptions][] =>
    [...engines].map(([name, engine]) => [name, engine.storage(0, false).options]);

  before(async () => {
    const starts: Record<string, () => Promise<ModelEngine>> = { node: nodeEngine, cluster: clusterEngine };
    for (const program of ['redis-server', 'valkey-server'].filter(installed)) {
      starts[program] = () => redisEngine({ program });
      starts[`${program} cluster`] = () => redisEngine({ program, isCluster: true });
    }
    await Promise.all(Object.entries(starts).map(async ([name, start]) => engines.set(name, await start())));
  });
  after(() => Promise.all([...engines.values()].map((engine) => engine.stop())));

  test('the Keyv store passes its tests on every engine', async (t) => {
    const project = projectFor(t, { 'keyv.spec.mjs': 'keyv.spec.mjs' });
    const node = await startNuthatch();
    const silent = await TcpProxy.start(node.port);
    t.after(() => Promise.all([silent.stop(), node.stop()]));
    silent.hang();
    const vitest = ['node_modules/vitest/vitest.mjs', 'run', '--no-cache', '--testTimeout=60000'];
    const variables = {
      ENGINES: JSON.stringify(Object.fromEntries(storages())),
      SILENT_SERVER: urlOf(silent.port),
    };
    const output = await runNode(project, vitest, variables);
    t.diagnostic(/Tests +\d+ passed/.exec(output)?.[0] ?? assert.fail(output));
  });

  test('the Keyv store matches the types of Keyv 5 and 6', async (t) => {
    await runNode(projectFor(t, { 'types.mts': 'keyv-types.mts' }), [...compile, '--noEmit', 'types.mts']);
  });

  for (const [version, workspace] of [
    [11, 'nestjs-11'],
    [12, '.'],
  ] as const) {
    test(`NestJS ${version} passes its tests in an ES module and in CommonJS`, async (t) => {
      const project = projectFor(
        t,
        { 'app.mts': 'nestjs.spec.mts', 'app.cts': 'nestjs.spec.mts' },
        workspace,
      );
      await runNode(project, [...compile, 'app.mts', 'app.cts']);
      for (const output of await Promise.all(['app.mjs', 'app.cjs'].map((file) => runNode(project, [file]))))
        assert.match(output, /\bpass [1-9]/);
    });
  }

  test('NuthatchModule rejects NestJS 10', async (t) => {
    const project = projectFor(t, {});
    const scope = join(project, 'node_modules', '@nestjs');
    rmSync(scope);
    mkdirSync(join(scope, 'common'), { recursive: true });
    writeFileSync(join(scope, 'common', 'package.json'), '{ "version": "10.4.0" }');
    const program = "require('nuthatch/nestjs').NuthatchModule.forRoot({ memory: { maxBytes: '1mb' } })";
    await assert.rejects(
      runNode(project, ['-e', program]),
      /requires @nestjs\/common 11 or newer, but version 10\.4\.0/,
    );
  });

  test('200 callers of wrap in two NestJS processes cause one load, on every engine', async (t) => {
    const cwd = projectFor(t, { 'callers.mjs': 'nestjs-callers.mjs' });
    const children: ChildProcess[] = [0, 1].map(() => fork('callers.mjs', { cwd, execArgv: [] }));
    t.after(() => children.map((child) => child.kill()));
    const inboxes = children.map((child) => on(child, 'message', { close: ['exit'] }));
    const receive = () => Promise.all(inboxes.map(async (inbox) => (await inbox.next()).value[0]));
    const ask = (message: object) => {
      for (const child of children) child.send(message);
      return receive();
    };
    for (const [name, storage] of storages()) {
      await receive();
      await ask(storage);
      const [first, second] = await ask({ allStarted: true });
      assert.equal(first.loads + second.loads, 1, name);
      assert.deepEqual([...first.values, ...second.values], Array(200).fill(first.values[0]), name);
    }
  });
});
