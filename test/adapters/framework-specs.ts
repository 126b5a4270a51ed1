/** Runs the test programs in test/adapters/frameworks with the packages of one of its workspaces. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { TestContext } from 'vitest';
import type { CacheOptions } from '#layers/client';
import { createFrameworkProject } from '../harness/framework-project.js';
import { startNuthatch } from '../harness/servers.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { urlOf } from '../model/engines.js';

const tools = fileURLToPath(new URL('../../../node_modules/', import.meta.url));
export const compile = [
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

export function projectFor(t: TestContext, files: Record<string, string>, workspace?: string): string {
  const project = createFrameworkProject(files, workspace);
  t.onTestFinished(() => rmSync(project, { recursive: true, force: true }));
  return project;
}

/** Runs Node.js in a project, and returns its output. It rejects unless the process exits by itself, with the code 0. */
export function runNode(
  cwd: string,
  args: readonly string[],
  variables: NodeJS.ProcessEnv = {},
): Promise<string> {
  const env = { ...process.env, NO_COLOR: '1', ...variables };
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { cwd, env, timeout: 300_000 }, (error, output) =>
      error === null ? resolve(output) : reject(new Error(`${error.message}\n${output}`)),
    );
  });
}

/** @param engines The storages to test in addition to the one in memory, by name. */
export async function runKeyvSpec(
  t: TestContext,
  workspace: string,
  engines: Record<string, CacheOptions>,
): Promise<void> {
  const project = projectFor(t, { 'keyv.spec.mjs': 'keyv.spec.mjs' }, workspace);
  const node = await startNuthatch();
  const silent = await TcpProxy.start(node.port);
  t.onTestFinished(async () => {
    await Promise.all([silent.stop(), node.stop()]);
  });
  silent.hang();
  const vitest = [
    'node_modules/vitest/vitest.mjs',
    'run',
    '--no-cache',
    '--reporter=dot',
    '--testTimeout=60000',
  ];
  const variables = {
    ENGINES: JSON.stringify(engines),
    WORKSPACE: workspace,
    SILENT_SERVER: urlOf(silent.port),
  };
  const output = await runNode(project, vitest, variables);
  console.log(/Tests +\d+ passed/.exec(output)?.[0] ?? assert.fail(output));
}

export async function checkKeyvWarnings(t: TestContext, workspace: string): Promise<void> {
  const project = projectFor(t, { 'warnings.mjs': 'keyv-warnings.mjs' }, workspace);
  const expected = {
    correct: '',
    twoNamespaces: 'refused',
    defaultFirst: 'refused',
    defaultLast: 'refused',
    otherSerializer: 'NUTHATCH_KEYV_UNREADABLE',
  };
  for (const name of ['keyv4', 'keyv', 'keyv6']) {
    for (const [use, code] of Object.entries(expected))
      assert.equal((await runNode(project, ['warnings.mjs', name, use])).trim(), code, `${name}: ${use}`);
  }
}

export async function runNestSpec(t: TestContext, workspace: string): Promise<void> {
  const project = projectFor(t, { 'app.mts': 'nestjs.spec.mts', 'app.cts': 'nestjs.spec.mts' }, workspace);
  await runNode(project, [...compile, 'app.mts', 'app.cts']);
  for (const output of await Promise.all(['app.mjs', 'app.cjs'].map((file) => runNode(project, [file]))))
    assert.match(output, /\bpass [1-9]/);
}
