// `npm run tool -- engines` runs the conformance suite on each installed server and client library, and prints a table.
//
//   npm run tool -- engines                                uses the redis-server and valkey-server on the PATH
//   npm run tool -- engines /opt/redis8/bin /opt/redis62   also uses the servers in each of these directories

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { startVitest } from 'vitest/node';
import { root } from './setup.mjs';

const own = [
  'test/conformance/conformance.test.ts',
  'test/conformance/conformance-ring.long.test.ts',
  'test/conformance/conformance-cluster.long.test.ts',
];
const onServers = [
  'test/conformance/conformance-redis.long.test.ts',
  'test/conformance/conformance-redis-cluster.long.test.ts',
  'test/redis/sentinel.long.test.ts',
  'test/conformance/conformance-existing-clients.long.test.ts',
  'test/existing-clients/clusters-and-sentinels.full.test.ts',
];
const prefix = 'engine over ';

function versions(path) {
  return ['redis-server', 'valkey-server'].flatMap((program) => {
    const { stdout } = spawnSync(program, ['--version'], {
      encoding: 'utf8',
      env: { ...process.env, PATH: path },
    });
    const version = / v=([\d.]+)/.exec(stdout ?? '')?.[1];
    return version === undefined ? [] : [`${program} ${version}`];
  });
}

/** Runs the conformance suites in some files, and prints a row for each. Vitest sets the exit code if a test fails. */
async function run(files, path) {
  const env = { PATH: path };
  const vitest = await startVitest('test', files, {
    root,
    env,
    testNamePattern: `^${prefix}`,
    reporters: [{}],
  });
  const found = versions(path);
  const results = vitest.state.getTestModules();
  for (const file of files) {
    for (const suite of results.find((result) => result.relativeModuleId === file).children.suites()) {
      if (!suite.name.startsWith(prefix)) continue;
      const name = suite.name.slice(prefix.length);
      const [passed, failed] = ['passed', 'failed'].map((state) => [...suite.children.allTests(state)]);
      const program = found.find((each) => name.includes(each.split(' ')[0])) ?? found[0];
      const remark =
        suite.meta().skipReason ?? suite.errors()[0]?.message ?? (own.includes(file) ? '' : program);
      console.log(`| ${name} | ${passed.length} | ${failed.length} | ${remark} |`);
      for (const test of failed) console.error(`failed: ${test.name}`);
    }
  }
}

const { PATH = '' } = process.env;
const folders = process.argv.slice(2);
const wrong = folders.find(
  (folder) => !existsSync(join(folder, 'redis-server')) && !existsSync(join(folder, 'valkey-server')),
);
if (wrong !== undefined) {
  console.error(`${wrong} contains neither redis-server nor valkey-server. Pass a directory that does.`);
  process.exit(2);
}

process.env.TEST_SIZE = 'full';
console.log('| engine | passed | failed | |\n| --- | ---: | ---: | --- |');
await run([...own, ...onServers], PATH);
for (const folder of folders) await run(onServers, folder + delimiter + PATH);
