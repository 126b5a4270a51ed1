// `npm run tool -- engines` runs the conformance suite on each installed server and client library, and prints a table.
//
//   npm run tool -- engines                                uses the redis-server and valkey-server on the PATH
//   npm run tool -- engines /opt/redis8/bin /opt/redis62   also uses the servers in each of these directories

import { spawn, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { root } from './setup.mjs';

const own = [
  'test/conformance/conformance.test.js',
  'test/conformance/conformance-ring.long.test.js',
  'test/conformance/conformance-cluster.long.test.js',
];
const onServers = [
  'test/conformance/conformance-redis.long.test.js',
  'test/conformance/conformance-redis-cluster.long.test.js',
  'test/redis/sentinel.long.test.js',
  'test/conformance/conformance-existing-clients.long.test.js',
  'test/existing-clients/clusters-and-sentinels.long.test.js',
];
const prefix = 'engine over ';
/** The number of test files that run at the same time. They spend most of their time waiting for servers. */
const AT_ONCE = 3;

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

// Runs one test file and counts the tests of each suite. In TAP output, the tests are indented and are followed by the
// line of their suite.
async function run(file, path) {
  const args = ['--test-reporter=tap', `--test-name-pattern=/^${prefix}/`, join(root, 'dist', file)];
  const child = spawn(process.execPath, args, {
    env: { ...process.env, PATH: path, TEST_SIZE: 'full' },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const rows = [];
  let counts = { passed: 0, failed: 0, skipped: 0 };
  for await (const line of createInterface({ input: child.stdout })) {
    const [, indent, not, title, skip] = /^( *)(not )?ok \d+ - (.*?)( # SKIP.*)?$/.exec(line) ?? [];
    if (title === undefined) continue;
    if (indent === '' && title.startsWith(prefix)) {
      rows.push({ name: title.slice(prefix.length), ...counts, reason: skip?.slice(' # SKIP '.length) });
      counts = { passed: 0, failed: 0, skipped: 0 };
    } else if (indent.length === 4) {
      counts[skip ? 'skipped' : not ? 'failed' : 'passed']++;
      if (not) console.error(`failed: ${title}`);
    }
  }
  return rows;
}

let failed = 0;
const { PATH = '' } = process.env;
const folders = process.argv.slice(2);
const wrong = folders.find(
  (folder) => !existsSync(join(folder, 'redis-server')) && !existsSync(join(folder, 'valkey-server')),
);
if (wrong !== undefined) {
  console.error(`${wrong} contains neither redis-server nor valkey-server. Pass a directory that does.`);
  process.exit(2);
}
const jobs = ['', ...folders].flatMap((folder) => {
  const path = folder === '' ? PATH : folder + delimiter + PATH;
  const files = folder === '' ? [...own, ...onServers] : onServers;
  return files.map((file) => ({ file, path }));
});
/** Each job starts when the job AT_ONCE places before it has finished. */
const results = [];
for (const [i, { file, path }] of jobs.entries())
  results.push(Promise.resolve(results[i - AT_ONCE]).then(() => run(file, path)));

console.log('| engine | passed | failed | |\n| --- | ---: | ---: | --- |');
for (const [i, { file, path }] of jobs.entries()) {
  const found = versions(path);
  for (const { name, reason, ...counts } of await results[i]) {
    const program = found.find((each) => name.includes(each.split(' ')[0])) ?? found[0];
    const where = own.includes(file) ? '' : program;
    console.log(`| ${name} | ${counts.passed} | ${counts.failed} | ${reason ?? where} |`);
    failed += counts.failed;
  }
}
process.exitCode = failed === 0 ? 0 : 1;
