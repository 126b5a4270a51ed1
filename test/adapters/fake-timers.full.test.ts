/** Runs test/adapters/frameworks/fake-timers.spec.cjs in the real Jest and Vitest, in a project that has installed the package. */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { startTestCluster } from '#layers/testing';
import { createFrameworkProject, frameworks, missingFramework } from '../harness/framework-project.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';
import { projectFor, runNode } from './framework-specs.js';

const SPEC = 'fake-timers.spec.cjs';
const commands = {
  Jest: [
    'jest/bin/jest.js',
    '--runInBand',
    '--no-cache',
    '--json',
    '--config={"transform":{},"testMatch":["**/*.spec.cjs"]}',
  ],
  Vitest: ['vitest/vitest.mjs', 'run', '--globals', '--no-cache', '--reporter=json'],
};
const skip = missingRedis() || missingFramework('jest');

/** The part of the JSON report that both frameworks have in common. */
interface Report {
  readonly numPassedTests: number;
  readonly numTotalTests: number;
}

describe('the library under fake timers', skipFor(skip), () => {
  const stops: (() => unknown)[] = [];
  let project: string;
  let env: NodeJS.ProcessEnv;

  beforeAll(async () => {
    project = createFrameworkProject({ [SPEC]: SPEC });
    stops.push(() => rmSync(project, { recursive: true, force: true }));
    const node = await startNuthatch();
    const redis = (await startRedis()) as TestServer;
    const cluster = await startTestCluster({ shards: 1, replicas: 0, writeLeaseMs: LONG_WRITE_LEASE_MS });
    const silent = await TcpProxy.start(node.port);
    silent.hang();
    for (const each of [silent, node, redis, cluster]) stops.push(() => each.stop());
    const urlOf = ({ port }: { readonly port: number }): string => `redis://127.0.0.1:${port}`;
    const servers = { 'a node': urlOf(node), Redis: urlOf(redis), 'a cluster': cluster.urls[0] };
    env = { ...process.env, SERVERS: JSON.stringify(servers), SILENT_SERVER: urlOf(silent) };
  });
  afterAll(async () => {
    for (const stop of stops) await stop();
  });

  for (const [name, [program, ...args]] of Object.entries(commands)) {
    for (const when of ['before', 'after']) {
      test(`${name}, with fake timers that are installed ${when} the import`, async () => {
        const output = join(project, `${name}-${when}.json`);
        const command = [
          join(frameworks, 'node_modules', program),
          ...args,
          '--testTimeout=30000',
          `--outputFile=${output}`,
        ];
        const options = {
          cwd: project,
          env: { ...env, FAKE_BEFORE_IMPORT: when === 'before' ? 'yes' : 'no' },
        };
        const failure = await promisify(execFile)(process.execPath, command, {
          ...options,
          timeout: 300_000,
        }).then(
          () => undefined,
          (error: Error) => error.message,
        );
        const report = existsSync(output) ? readFileSync(output, 'utf8') : '{}';
        assert.ok(failure === undefined, name === 'Jest' ? failure : `${failure}\n${report}`);
        const { numPassedTests, numTotalTests } = JSON.parse(report) as Report;
        assert.ok(numTotalTests > 0);
        assert.equal(numPassedTests, numTotalTests);
      });
    }
  }
});

test('Jest survives a loader that ends after its test file', skipFor(skip), async (t) => {
  const cwd = projectFor(t, { 'late.spec.cjs': 'late-loader.spec.cjs' });
  const [program, ...args] = commands.Jest;
  const output = await runNode(cwd, [join(frameworks, 'node_modules', program), ...args]);
  assert.equal((JSON.parse(output) as Report).numPassedTests, 1);
});
