/**
 * Runs packages that were written for Redis, unchanged, against redis-server, a standalone node and a cluster.
 *
 * The scenarios are in the `PROGRAMS`. The arguments of each program are a port, and `standalone` or `cluster`. It
 * prints one `Report` for each scenario, as a line of JSON. All locks and windows last an hour, so that the results do
 * not depend on the speed of the machine.
 */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual, promisify } from 'node:util';
import { ProcessCluster } from '../harness/process-cluster.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { python } from '../harness/run-program.js';
import { missingRedis, start, startRedis, type TestServer } from '../harness/servers.js';

export interface Row {
  readonly name: string;
  readonly version: string;
  /** The results on the servers in `COLUMNS`. */
  readonly cells: readonly Cell[];
}

interface Cell {
  readonly outcome: 'works' | 'fails with an error' | '**fails silently**' | 'no cluster support';
  /** The error or the wrong result, if the scenario has failed. */
  readonly detail?: string;
}

/** A report has neither `actual` nor `error` if the server is a cluster and the package does not support clusters. */
interface Report {
  readonly name: string;
  readonly version: string;
  readonly expected: unknown;
  readonly actual?: unknown;
  readonly error?: string;
}

const COLUMNS = ['Redis', 'Standalone node', 'Cluster'];
/** A program whose scenarios hang is stopped after this time. */
const PROGRAM_TIMEOUT_MS = 120_000;
const inCheckout = (path: string) => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
/** @trieb.work/nextjs-turbo-redis-cache does not start without these notifications. */
const NOTIFICATIONS = ['--notify-keyspace-events', 'Exe'];
/** Symfony's RedisTagAwareAdapter refuses a policy that evicts keys without a TTL. */
const POLICY = 'volatile-lru';
const NPM_PROJECTS = ['test/compatibility/packages', 'test/compatibility/packages/nextjs'];
const PROGRAMS = [
  ...NPM_PROJECTS.map((project) => [process.execPath, inCheckout(`${project}/scenarios.mjs`)]),
  [python, inCheckout('test/compatibility/packages/scenarios.py')],
  ['php', inCheckout('test/compatibility/packages/scenarios.php')],
  ['perl', inCheckout('test/compatibility/packages/scenarios.pl')],
];

/** Starts the servers, runs all scenarios and stops the servers. `release` is the program of another Nuthatch. */
export async function runPackages(release?: string): Promise<Row[]> {
  const program = release ?? inCheckout('bin/nuthatch.mjs');
  const cluster = new ProcessCluster();
  let redis: TestServer | undefined;
  let node: TestServer | undefined;
  try {
    redis = await startRedis([...NOTIFICATIONS, '--maxmemory-policy', POLICY]);
    // Some releases do not have these options.
    const flags = release === undefined ? [...NOTIFICATIONS, '--eviction', POLICY] : [];
    node = await start('nuthatch', (port) => [
      process.execPath,
      program,
      'start',
      '--port',
      `${port}`,
      ...flags,
    ]);
    const columns = [
      await runScenarios(redis!.port, 'standalone'),
      await runScenarios(node.port, 'standalone'),
    ];
    await cluster.addNodes(4, { program });
    // With the longest write lease, a busy machine causes no failover. Some releases do not have this option.
    const lease = release === undefined ? ['--write-lease', '5s'] : [];
    const addresses = cluster.nodes.map(({ address }) => address);
    const init = await nuthatch(['cluster', 'init', '--shards', '2', ...lease, ...addresses], { program });
    assert.equal(init.code, 0, init.stderr);
    await cluster.healthy();
    for (const { port } of release === undefined ? cluster.nodes : [])
      await nuthatch(['call', '-p', `${port}`, 'CONFIG', 'SET', 'eviction', POLICY]);
    columns.push(await runScenarios(cluster.nodes[0].port, 'cluster'));
    return columns[0].map(({ name, version }, row) => ({
      name,
      version,
      cells: columns.map((reports) => cellOf(reports[row])),
    }));
  } finally {
    await Promise.all([redis?.stop(), node?.stop(), cluster.stop()]);
  }
}

export function markdownTable(rows: readonly Row[]): string {
  const line = (cells: string[]) => `| ${cells.join(' | ')} |`;
  return [
    line(['Package', 'Version', ...COLUMNS]),
    `|${'---|'.repeat(2 + COLUMNS.length)}`,
    ...rows.map(({ name, version, cells }) => line([name, version, ...cells.map(({ outcome }) => outcome)])),
  ].join('\n');
}

/** Returns one line for each failure, with its error or its wrong result. */
export function failures(rows: readonly Row[]): string[] {
  return rows.flatMap(({ name, cells }) =>
    cells.flatMap(({ detail }, column) => (detail ? [`${name} (${COLUMNS[column]}): ${detail}`] : [])),
  );
}

/** Returns a value for the `skip` option of a test: false if everything is installed, or else what to install. */
export function missingSoftware(): string | false {
  const fails = (program: string, ...args: string[]) => spawnSync(program, args).status !== 0;
  const imports =
    'import django.conf; django.conf.settings.configure(); import redis, limits, django_redis, cacheops, requests_cache';
  const frameworks =
    "require 'Illuminate/Cache/autoload.php'; require 'Illuminate/Redis/autoload.php'; require 'Symfony/Component/Lock/autoload.php'; require 'Symfony/Component/Cache/autoload.php'; new Redis();";
  return (
    missingRedis() ||
    (NPM_PROJECTS.some((project) => !existsSync(inCheckout(`${project}/node_modules`))) &&
      'The npm packages are missing: npm run tool -- install') ||
    (fails(python, '-c', imports) &&
      'The Python packages are missing: apt-get install python3-redis python3-limits python3-django-redis python3-django-cacheops python3-requests-cache') ||
    (fails('php', '-r', frameworks) &&
      'The PHP packages are missing: apt-get install php-cli php-redis php-illuminate-cache php-illuminate-redis php-symfony-lock php-symfony-cache') ||
    (fails('perl', '-e', 'use CHI; use CHI::Driver::Redis') &&
      'The Perl packages are missing: apt-get install libchi-driver-redis-perl')
  );
}

async function runScenarios(port: number, kind: 'standalone' | 'cluster'): Promise<Report[]> {
  const reports: Report[] = [];
  for (const [program, file] of PROGRAMS) {
    const { stdout } = await promisify(execFile)(program, [file, `${port}`, kind], {
      timeout: PROGRAM_TIMEOUT_MS,
    });
    for (const line of stdout.trimEnd().split('\n')) reports.push(JSON.parse(line));
  }
  return reports;
}

function cellOf({ expected, actual, error }: Report): Cell {
  if (error !== undefined) return { outcome: 'fails with an error', detail: error };
  if (actual === undefined) return { outcome: 'no cluster support' };
  if (isDeepStrictEqual(actual, expected)) return { outcome: 'works' };
  const detail = `The result is ${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}.`;
  return { outcome: '**fails silently**', detail };
}
