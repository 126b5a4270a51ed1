/** Runs `nuthatch invalidate` on every kind of server, and checks that `nuthatch call` admits what it cannot do in a cluster. */

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, type TestContext, test } from 'vitest';
import { type CacheOptions, createCache } from '#layers/client';
import { startTestCluster } from '#layers/testing';
import { SentinelServers } from '../conformance/sentinel-world.js';
import { freePort } from '../harness/ports.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { type Ended, nuthatch } from '../harness/run-nuthatch.js';
import { missing, missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { missingTerminal, TerminalCommand } from '../harness/terminal.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';
import { urlOf } from '../model/engines.js';

const IDS = Array.from({ length: 30 }, (_, id) => id);
const NOT_ACKNOWLEDGED =
  /^The invalidation was not acknowledged, so the cache may still have stale values\.\n/;
const SHOP_USER =
  'user shop on >secret ~shop:* &shop:* &nuthatch:group:shop:* +@all -@dangerous +info +config|get';

const missingOpenssl =
  spawnSync('openssl', ['version']).status !== 0 && 'openssl is missing: apt-get install openssl';

const directory = mkdtempSync(join(tmpdir(), 'nuthatch-invalidate-'));
afterAll(() => rmSync(directory, { recursive: true }));
const aclFile = join(directory, 'users.acl');
writeFileSync(
  aclFile,
  `user default on nopass ~* &* +@all\n${SHOP_USER}\nuser flusher on >secret ~* +flushall\n`,
);

test('nuthatch invalidate works on a node, in the database of --db', async (t) => {
  const { port } = stoppedAfter(t, await startNuthatch());
  await assertInvalidates({ url: `${urlOf(port)}/2` }, ['-p', String(port), '--db', '2']);
});

test('nuthatch invalidate works on a cluster, as a user with a key pattern', async (t) => {
  const { urls } = await startCluster(t, 3);
  await assertInvalidates({ url: urls[0] }, [
    '-u',
    urls[1],
    '-u',
    urls[2],
    '--user',
    'shop',
    '--password',
    'secret',
  ]);
});

test('nuthatch invalidate reaches a server that is listed beside a cluster, and skips only dead nodes of a cluster', async (t) => {
  const cluster = stoppedAfter(t, await startTestCluster({ writeLeaseMs: LONG_WRITE_LEASE_MS }));
  const inCluster = cluster.primaryOf('shop:a').address;
  const standalone = urlOf(stoppedAfter(t, await startNuthatch()).port);
  const deleteOn = (...urls: string[]) =>
    nuthatch([
      'invalidate',
      ...urls.flatMap((url) => ['-u', url]),
      '--prefix',
      'shop:',
      '--key',
      'a',
      '--timeout',
      '5s',
    ]);
  for (const url of [inCluster, standalone]) {
    const cache = createCache({ url, prefix: 'shop:', deadline: '10s' });
    await cache.set('a', 1);
    await cache.close();
  }
  assert.equal((await deleteOn(inCluster, standalone)).stdout, 'Deleted 1 key (2 found in the cache).\n');
  const [replica] = cluster.nodes.filter(({ address }) => address !== inCluster);
  await replica.kill();
  assertFails(await deleteOn(urlOf(await freePort()), inCluster), 69, /ECONNREFUSED.*leave it out/s);
  assert.equal(
    (await deleteOn(replica.address, inCluster)).stdout,
    'Deleted 1 key (0 found in the cache).\n',
  );
});

if (isFullRun)
  test('nuthatch invalidate works on independent servers, without their ids and weights', async (t) => {
    const urls = (await Promise.all([startNuthatch(), startNuthatch()])).map((node) =>
      urlOf(stoppedAfter(t, node).port),
    );
    const nodes = urls.map((url, index) => ({ url, id: `cache-${index}`, weight: index + 1 }));
    await assertInvalidates({ nodes }, ['-u', urls[0], '-u', urls[1]]);
  });

for (const program of sized({ usual: ['redis-server'], full: ['redis-server', 'valkey-server'] })) {
  const skip = missing(program);
  test(
    `nuthatch invalidate works on ${program}, with a user and TLS`,
    skipFor(skip || missingOpenssl),
    async (t) => {
      const [cert, key] = createCertificate();
      const tlsPort = await freePort();
      const tls = [
        '--tls-port',
        String(tlsPort),
        '--tls-cert-file',
        cert,
        '--tls-key-file',
        key,
        '--tls-ca-cert-file',
        cert,
      ];
      const { port } = stoppedAfter(
        t,
        (await startRedis(['--aclfile', aclFile, ...tls], program)) as TestServer,
      );
      const flags = ['-u', `rediss://shop:secret@127.0.0.1:${tlsPort}`, '--tls-cert', cert, '--tls-key', key];
      await assertInvalidates({ url: urlOf(port) }, [...flags, '--tls-ca', cert]);
      assertFails(await invalidate(flags, '--all'), 69, /Check --tls-ca/);
    },
  );

  if (isFullRun)
    test(
      `nuthatch invalidate works on a cluster of ${program}, where FLUSHALL does not`,
      skipFor(skip),
      async (t) => {
        const { urls } = stoppedAfter(
          t,
          await RedisCluster.start(program, { replicasPerPrimary: 0, nodeTimeoutMs: 60_000 }),
        );
        await assertInvalidates({ url: urls[0] }, ['-u', urls[1]]);
        assert.equal((await nuthatch(['call', '-u', urls[0], 'FLUSHALL'])).code, 1);
      },
    );
}

if (isFullRun)
  test(
    'nuthatch invalidate works with Sentinel, and fails on a replica',
    skipFor(missingRedis()),
    async (t) => {
      const { url, replica } = stoppedAfter(t, await SentinelServers.start('redis-server', 600_000));
      await assertInvalidates({ url }, ['-u', url]);
      const ofReplica = await invalidate(['-u', urlOf(replica.server.port), '--timeout', '2s'], '--tag', 'a');
      assert.notEqual(ofReplica.code, 0);
      assert.match(ofReplica.stderr, NOT_ACKNOWLEDGED);
    },
  );

test('nuthatch invalidate fails unless every server has acknowledged', async (t) => {
  const node = stoppedAfter(t, await startNuthatch(['--acl-file', aclFile]));
  const [url, dead] = [urlOf(node.port), urlOf(await freePort())];
  for (const what of [['--key', 'a'], ['--tag', 'a'], ['--all']])
    assertFails(
      await invalidate(['-u', url, '-u', dead, '--timeout', '2s'], ...what),
      69,
      /127\.0\.0\.1:\d+/,
    );
  assertFails(await invalidate(['-u', dead], '--all'), 69, /Check --url/);
  assertFails(await invalidate(['-u', url, '--user', 'shop', '-a', 'wrong'], '--all'), 1, /--password-file/);
  const asShop = ['invalidate', '-u', url, '--user', 'shop', '-a', 'secret', '--prefix', 'billing:'];
  for (const what of [['--key', 'a'], ['--tag', 'a'], ['--all']])
    assertFails(await nuthatch([...asShop, ...what]), 1, /NOPERM/);

  const proxy = stoppedAfter(t, await TcpProxy.start(node.port));
  proxy.hang();
  assertFails(await invalidate(['-u', urlOf(proxy.port), '--timeout', '300ms'], '--key', 'a'), 69, /300 ms/);
  const invalid = await invalidate(['-u', 'https://:hidden@127.0.0.1'], '--all');
  assert.equal(invalid.code, 64);
  const swallowed = await invalidate(['-p', String(node.port), '--tag', '-u', url]);
  assert.deepEqual([swallowed.code, swallowed.stdout], [64, ''], 'the value of --tag is missing');
  assert.equal((await invalidate(['-u', url], '--all', 'user:7')).code, 64, 'a name without a flag');
  assert.doesNotMatch(invalid.stderr, /hidden/);
});

test('nuthatch invalidate does not silently use another prefix than the one that was meant', async (t) => {
  const flags = ['-p', String(stoppedAfter(t, await startNuthatch()).port)];
  for (const second of [['--prefix', 'other:'], ['--no-prefix']])
    assert.match((await invalidate(flags, ...second, '--all')).stderr, /only once/);
  const unset = await nuthatch(['invalidate', ...flags, '--prefix', '--expire', '--key', 'a']);
  assert.match(unset.stderr, /The flag before --expire has no value/);
  for (const flag of ['--key', '--starting-with'])
    assert.match((await invalidate(flags, flag, 'shop:user:7')).stderr, /If you meant 'user:7'/);
});

test('nuthatch call fails if an invalidation has reached only one of several shards', async (t) => {
  const { urls } = await startCluster(t, 2);
  const call = (input: string, ...flags: string[]): Promise<Ended> =>
    nuthatch(['call', '-u', urls[0], ...flags, '-'], { input });
  const commands = ['FLUSHALL', 'FLUSHDB', 'LEASE.DELTAG', 'LEASE.EXPIRETAG', 'LEASE.VOID'];
  const all = await call('flushall\nFLUSHDB\nLEASE.DELTAG a\nLEASE.EXPIRETAG a\nLEASE.VOID a\n');
  assert.deepEqual([all.code, all.stderr.match(/^\S+(?= reached only the shard of )/gm)], [1, commands]);
  assert.match(all.stderr, /run `nuthatch invalidate --prefix PREFIX --all`/);
  assert.equal((await call('MULTI\nFLUSHALL\nEXEC\nPING\n', '--resp', '3')).code, 1);
  assert.equal(
    (await call('FLUSHALL\n', '--user', 'flusher', '-a', 'secret')).code,
    1,
    'without CLUSTER INFO',
  );
  for (const { code, stderr } of [
    await call('MULTI\nFLUSHALL\nDISCARD\nDBSIZE\n'),
    await call('FLUSHALL\n', '--one-shard'),
  ])
    assert.deepEqual([code, stderr], [0, '']);
});

test(
  'nuthatch call notes on a terminal that a read has reached only one shard',
  skipFor(missingTerminal),
  async (t) => {
    const { urls } = await startCluster(t, 2);
    const command = new TerminalCommand(['call', '-u', urls[0], 'KEYS', '*']);
    assert.equal(await command.status(), 0);
    assert.match(command.stdout, /KEYS reached only the shard of /);
  },
);

test('nuthatch call succeeds with FLUSHALL if there is only one shard', async (t) => {
  const { urls } = await startCluster(t, 1);
  for (const url of [urls[0], urlOf(stoppedAfter(t, await startNuthatch()).port)]) {
    const { code, stdout, stderr } = await nuthatch(['call', '-u', url, '-'], { input: 'FLUSHALL\nPING\n' });
    assert.deepEqual([code, stdout, stderr], [0, 'OK\nPONG\n', '']);
  }
});

test('nuthatch call refuses the name of a tag whose zero byte the shell has left as an escape', async () => {
  const port = String(await freePort());
  const { code, stderr } = await nuthatch(['call', '-p', port, 'LEASE.DELTAG', 'shop:\\0tag:prices']);
  assert.equal(code, 64);
  assert.match(stderr, /nuthatch invalidate --prefix PREFIX --tag TAG/);
});

/** Runs each kind of invalidation with `flags`, and checks that it removes exactly its values from an application's cache. */
async function assertInvalidates(options: CacheOptions, flags: readonly string[]): Promise<void> {
  await using cache = createCache({ ...options, prefix: 'shop:', deadline: '10s', ttl: '1h' });
  await using other = createCache({ ...options, prefix: 'other:', deadline: '10s', ttl: '1h' });
  const parts = ['key', 'tag', 'start', 'stale-key', 'stale-tag', 'rest'];
  const keysOf = (part: string): string[] => IDS.map((id) => `${part}:${id}`);
  for (const part of parts)
    await cache.setMany(new Map(keysOf(part).map((key) => [key, 1])), { tags: [part], staleIfError: '1h' });
  await other.set('key:0', 1, { tags: ['tag'] });
  const assertLeft = async (...left: string[]): Promise<void> => {
    const countIn = async (part: string): Promise<number> =>
      (await cache.getMany(keysOf(part))).filter(Boolean).length;
    const expected = parts.map((part) => (left.includes(part) ? IDS.length : 0));
    assert.deepEqual(await Promise.all(parts.map(countIn)), expected);
  };
  const run = async (...what: string[]): Promise<string> => {
    const { code, stdout, stderr } = await invalidate(flags, ...what);
    assert.deepEqual([code, stderr], [0, '']);
    return stdout;
  };

  assert.equal(
    await run('--key', 'missing', ...keysOf('key'), '--tag', 'tag', 'unused', '--starting-with', 'start:'),
    "Deleted 31 keys (30 found in the cache).\nDeleted the values of 2 tags.\nDeleted 30 keys with the prefix 'shop:start:'.\n",
  );
  await assertLeft('stale-key', 'stale-tag', 'rest');
  await run('--expire', '--key', ...keysOf('stale-key'), '--tag', 'stale-tag');
  await assertLeft('rest');
  const failing = (): Promise<never> => Promise.reject(new Error('The database is down.'));
  for (const key of ['stale-key:0', 'stale-tag:0'])
    assert.equal(await cache.getOrLoad(key, failing, { staleIfError: '1h' }), 1, 'the stale value is kept');
  await run('--all');
  await assertLeft();
  assert.equal(await other.get('key:0'), 1);

  // Each command reaches the page before the part from which a reader keeps rebuilding it.
  for (const what of [
    ['--starting-with', 'page', ...keysOf('none'), 'part'],
    ['--expire', '--key', 'page', ...Array.from({ length: 3_000 }, (_, id) => `none:${id}`), 'part'],
  ]) {
    let version = 1;
    const readPage = (): Promise<unknown> =>
      cache.getOrLoad('page', () => cache.getOrLoad('part', () => version));
    await cache.clear();
    await readPage();
    version = 2;
    let isRunning = true;
    const ran = run(...what).finally(() => {
      isRunning = false;
    });
    while (isRunning) await Promise.all([readPage(), sleep(1)]);
    await ran;
    assert.equal(await readPage(), 2, `after ${what[0]}`);
  }
}

function invalidate(flags: readonly string[], ...what: string[]): Promise<Ended> {
  return nuthatch(['invalidate', '--prefix', 'shop:', ...flags, ...what]);
}

function assertFails({ code, stdout, stderr }: Ended, expectedCode: number, reason: RegExp): void {
  assert.deepEqual([code, stdout], [expectedCode, ''], stderr);
  assert.match(stderr, NOT_ACKNOWLEDGED);
  assert.match(stderr, reason);
  assert.doesNotMatch(stderr, /keeps retrying|NUTHATCH_(CACHE_ERROR|UNREACHABLE|UNAWAITED)/);
}

async function startCluster(t: TestContext, shards: number): Promise<{ readonly urls: readonly string[] }> {
  const options = { shards, replicas: 0, writeLeaseMs: LONG_WRITE_LEASE_MS, node: { aclFile } };
  return stoppedAfter(t, await startTestCluster(options));
}

function stoppedAfter<T extends { stop(): Promise<void> }>(t: TestContext, started: T): T {
  t.onTestFinished(() => started.stop());
  return started;
}

/** Creates a self-signed certificate for 127.0.0.1, which serves as that of the server, the client and their authority. */
function createCertificate(): [cert: string, key: string] {
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=test';
  const output = '-addext subjectAltName=IP:127.0.0.1 -keyout test.key -out test.crt';
  execFileSync('openssl', `${request} ${output}`.split(' '), { cwd: directory, stdio: 'ignore' });
  return [join(directory, 'test.crt'), join(directory, 'test.key')];
}
