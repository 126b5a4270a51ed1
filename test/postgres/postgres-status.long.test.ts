/** What `nuthatch postgres status` and `nuthatch explain` show of cached queries, on every kind of server. */
import assert from 'node:assert/strict';
import { deserialize, serialize } from 'node:v8';
import { gunzipSync, gzipSync } from 'node:zlib';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { createCache, type Serializer } from '#layers/client';
import { startTestCluster } from '#layers/testing';
import type { StatusReport } from '#src/cli/postgres/status-text.js';
import { AdapterApi } from '#src/client/adapter-api.js';
import { followPostgres } from '#src/postgres/index.js';
import { keysOf, parseStatements } from '#src/postgres/summary/summary.pure.js';
import { readSummaries, recordIn, SummaryReader } from '#src/postgres/summary/summary-reader.js';
import { eventually } from '../harness/eventually.js';
import { ask } from '../harness/node-info.js';
import { freePort } from '../harness/ports.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { buildRelease, missingRelease } from '../harness/releases.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { missing, missingRedis, start, startNuthatch } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun } from '../harness/test-size.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';
import { startWithUsers } from '../message-bus/scenarios.js';
import { urlOf } from '../model/engines.js';
import { Shop, startServer } from './shop.js';

const RELEASE = 'e1778740';
const SCHEMA = `
  CREATE TABLE users (id int PRIMARY KEY, token text);
  CREATE TABLE discounts (id int PRIMARY KEY, cents int);
  INSERT INTO users VALUES (1, 'secret');
  CREATE FUNCTION price(int) RETURNS int STABLE LANGUAGE sql AS 'SELECT 100 - cents FROM discounts WHERE id = $1';
  CREATE PUBLICATION nuthatch FOR TABLE users, discounts`;
const PRICE = `SELECT price(id) FROM users WHERE id = $1 AND token <> 'secret!'`;
const CLOCK = 'SELECT now(), token FROM users WHERE token = $1';
const KEYS = keysOf('shop:nuthatch');
const POLL = { intervalMs: 50 };

const compressing: Serializer = {
  name: 'gzip',
  reads: 'bytes',
  encode: (value) => gzipSync(serialize(value)),
  decode: (data) => deserialize(gunzipSync(data)),
};

describe('the summaries of cached queries', { ...skipFor(missingPostgres), concurrent: !isFullRun }, () => {
  let postgres: TestPostgres;
  beforeAll(async () => {
    postgres = await startServer();
  });
  afterAll(() => postgres.stop());

  /** Starts two instances of an application that has forgotten to declare the table of its function, and waits for their summaries. */
  async function startShop(t: TestContext, nodes: readonly string[]) {
    const shop = await Shop.create(t, postgres, SCHEMA);
    const instances = [0, 1].map(() => {
      const where = nodes.length === 1 ? { url: nodes[0] } : { nodes };
      const cache = createCache({ ...where, prefix: 'shop:', serializer: compressing, deadline: '10s' });
      const followed = followPostgres(cache, { url: shop.url(), maxLag: '1m' });
      const pool = new pg.Pool({ connectionString: shop.url('shop'), max: 1 });
      t.onTestFinished(async () => void (await Promise.all([pool.end(), cache.close()])));
      return { cache, followed, pool: followed.track(pool, { cache: true, functions: { price: {} } }) };
    });
    await Promise.all(instances.map(({ followed }) => followed.ready()));
    const records = new AdapterApi(instances[0].cache).jsonRecords;
    const read = (name: string) => records.read(name);
    await eventually(
      async () => {
        for (const { pool } of instances) {
          await pool.query(PRICE, [1]);
          await pool.query(CLOCK, ['secret']);
        }
        const summaries = await readSummaries('shop:nuthatch', read);
        const lists = await Promise.all(summaries.map(({ id }) => read(KEYS.statements(id))));
        assert.doesNotMatch(JSON.stringify([summaries, lists]), /secret/);
        const isComplete = (list: unknown): boolean => {
          const [first, second] = parseStatements(list).statements;
          return first?.served > 0 && /clock/.test(second?.reason);
        };
        return lists.filter(isComplete).length === 2 && summaries.every(({ total }) => total.served > 0);
      },
      'both instances have listed their statements',
      POLL,
    );
    return instances;
  }

  async function assertShown(t: TestContext, ...urls: string[]) {
    const instances = await startShop(t, urls);
    const flags = urls.length === 1 ? [] : urls.flatMap((url) => ['-u', url]);
    const run = async (...args: string[]) => {
      const { code, stdout, stderr } = await nuthatch([...args, ...flags], {
        variables: { NUTHATCH_URL: urls[0] },
      });
      assert.equal(stderr, '');
      return { code, stdout, text: stdout.replace(/\s+/g, ' ') };
    };
    // On a busy machine, the key of the reader can lapse, and the other problems are real too.
    const reader = new RegExp(`^Follower shop:nuthatch Reader \\S+ \\(pid ${process.pid} on `);
    let status = { text: '' };
    await eventually(async () => {
      status = await run('postgres', 'status');
      return reader.test(status.text);
    }, 'the status names the reader');
    assert.match(
      status.text,
      / served \d+ \([\d.]+%\).* did not use the cache: [\w, ]*clock \d+.* Net saving -?\d+ /,
    );
    assert.match(
      status.text,
      /WHERE token = \? Calls 0 served, 0 missed, \d+ passed Why passed The statement reads the clock/,
    );

    const { stdout } = await run('explain', `select price(id)\nfrom "users" where id=7 and token <> 'x';`);
    assert.equal(stdout.match(/\(pid \d+ on .*\): [1-9]\d* served/g)?.length, 2, stdout);
    assert.match(
      stdout,
      /Depends on +public\.users: the rows that it selects by id\nFunctions +price is declared to read no table\n/,
    );
    assert.match(stdout, /nuthatch invalidate --prefix shop: --table public\.users\n/);
    return { instances, run };
  }

  async function assertWithUser(t: TestContext, program: string): Promise<void> {
    const { port, optionsOf } = await startWithUsers(t, program);
    await ask(port, 'SET', 'other:nuthatch:pg1-id', 'x');
    const { run } = await assertShown(t, optionsOf('shop').url);
    const { text } = await run('postgres', 'status');
    assert.equal(text.includes("may not read the keys of 'other:nuthatch'"), program !== 'nuthatch');

    // This is how the dashboard reads them.
    const reader = new SummaryReader();
    await reader.scanPage('', async (command) => (await ask(port, ...command)) as [string, string[]]);
    const statuses = await reader.read(async (name) => recordIn(await ask(port, 'GET', name)));
    assert.deepEqual(
      statuses.map(({ processes }) => processes.length),
      [0, 2],
    );
  }

  test('are shown on a node, to the recommended user', (t) => assertWithUser(t, 'nuthatch'));

  test('are shown on Redis, to the recommended user', skipFor(missingRedis()), (t) =>
    assertWithUser(t, 'redis-server'),
  );

  test('are shown in a cluster, and the commands say what they cannot see', async (t) => {
    const options = { shards: 2, replicas: 0, writeLeaseMs: LONG_WRITE_LEASE_MS };
    const { instances, run } = await assertShown(t, stoppedAfter(t, await startTestCluster(options)).urls[0]);
    assert.match(
      (await run('explain', '--prefix', 'shop:', 'now')).text,
      /^Statement SELECT now.* Why passed The statement reads the clock/,
    );
    assert.match(
      (await run('explain', '--prefix', 'shop:', 'user:1')).text,
      /^Nothing is stored.* No process lists a cached query with this text, but one may exist/,
    );
    assert.match(
      (await run('explain', '--prefix', 'wrong:', PRICE)).text,
      /^(?!.*Nothing is stored).*Outside of this prefix, there are keys of 'shop:nuthatch'/,
    );
    assert.match(
      (await run('explain', '--prefix', 'shop:', '--no-followed', PRICE)).text,
      /neither were its cached queries/,
    );
    await Promise.all(instances.map(({ cache }) => cache.close()));
    const { code, stdout } = await run('postgres', 'status', '--json');
    const { followers }: StatusReport = JSON.parse(stdout);
    assert.deepEqual([code, followers.map(({ processes }) => processes)], [1, [[]]]);
  });

  if (!isFullRun) return;

  test('are shown on Valkey, to the recommended user', skipFor(missing('valkey-server')), (t) =>
    assertWithUser(t, 'valkey-server'),
  );

  for (const program of ['redis-server', 'valkey-server'])
    test(`are shown in a cluster of ${program}`, skipFor(missing(program)), async (t) => {
      const options = { replicasPerPrimary: 0, nodeTimeoutMs: 60_000 };
      await assertShown(t, stoppedAfter(t, await RedisCluster.start(program, options)).urls[0]);
    });

  test('are shown on independent servers', async (t) => {
    const servers = [stoppedAfter(t, await startNuthatch()), stoppedAfter(t, await startNuthatch())];
    await assertShown(t, ...servers.map(({ port }) => urlOf(port)));
  });

  test(`are shown on a node of ${RELEASE}`, skipFor(missingRelease(RELEASE)), async (t) => {
    const { program } = await buildRelease(RELEASE);
    const command = (port: number) => [process.execPath, program, 'start', '--port', `${port}`];
    await assertShown(t, urlOf(stoppedAfter(t, await start('nuthatch', command)).port));
  });
});

test('nuthatch postgres status exits with 1 only for problems, and escapes what it reads', async (t) => {
  const { port } = stoppedAfter(t, await startNuthatch());
  const run = (...args: string[]) => nuthatch([...args, '-u', urlOf(port)]);
  const empty = await run('postgres', 'status');
  assert.deepEqual([empty.code, /^No key of nuthatch\/postgres was found/.test(empty.stdout)], [1, true]);

  const text = 'a\u001b[2J\u009b\nb';
  const use = { table: `$(${text})'`, columns: [text], reason: text };
  const statements = [
    {
      id: 'a',
      text: 'select a',
      query: text,
      reason: text,
      dependsOn: [use],
      functions: [{ name: text, reads: [use] }],
    },
  ];
  const named = [{ name: text, count: 1, query: text, reason: text }];
  const recent = { served: 100, passed: 1_900, own: 300, unconfirmedWrites: 12 };
  const names = { id: 'a', prefix: text, host: text, program: text, problems: [text] };
  const summary = {
    ...names,
    cachesQueries: true,
    recentMs: 300_000,
    recent,
    statements,
    passedBy: [{ name: 'unpublished', count: 1_899 }, ...named],
    reloads: named,
    blocking: named,
  };
  for (const [key, record] of [
    [KEYS.processes, { ids: ['a'] }],
    [KEYS.summary('a'), summary],
    [KEYS.statements('a'), { statements }],
  ] as const)
    await ask(port, 'SET', key, JSON.stringify(record));
  const [status, json, explained] = await Promise.all([
    run('postgres', 'status'),
    run('postgres', 'status', '--json'),
    run('explain', 'select'),
  ]);
  assert.deepEqual([status.code, json.code, explained.code], [1, 1, 0]);
  for (const { stdout } of [status, json, explained]) assert.doesNotMatch(stdout, /[^\n\P{Cc}]|^b/mu);
  assert.match(
    status.stdout.replace(/\s+/g, ' '),
    /served 100 \(5\.0%\).*Net saving -200 \(-10\.0%\).*No process is reading the log.*is behind.*12 statements that may have written.*tables that are not published.*does not pay/,
  );
  assert.match(explained.stdout, /--table '\$\(a.*b\)'\\'''\n/);

  await ask(port, 'SET', KEYS.reader, 'a');
  // A start costs statements, and leaves a few writes unconfirmed.
  const young = {
    id: 'a',
    role: 'reader',
    current: true,
    recentMs: 60_000,
    recent: { ...recent, unconfirmedWrites: 4 },
  };
  await ask(port, 'SET', KEYS.summary('a'), JSON.stringify(young));
  const healthy = await run('postgres', 'status');
  assert.deepEqual([healthy.code, /Problems +none\s*$/.test(healthy.stdout)], [0, true]);
});

test('nuthatch postgres status reports an unreachable server', async () => {
  const { code, stderr } = await nuthatch([
    'postgres',
    'status',
    '-u',
    urlOf(await freePort()),
    '--timeout',
    '1s',
  ]);
  assert.deepEqual([code, /^The status could not be read.*ECONNREFUSED/s.test(stderr)], [69, true]);
});

function stoppedAfter<T extends { stop(): Promise<void> }>(t: TestContext, started: T): T {
  t.onTestFinished(() => started.stop());
  return started;
}
