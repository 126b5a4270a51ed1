/** No process returns a near value after its delete was acknowledged, even if it reads no invalidation. */
import assert from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { startTestCluster, type TestCluster } from '#layers/testing';
import { Connection } from '#src/engines/connection/connection.js';
import { nowNs } from '../harness/rows.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';
import { TcpProxy } from '../harness/tcp-proxy.js';

const PATIENT = { deadline: '10s', invalidationDeadline: '60s', ttl: '1h' } as const;
const PROGRAM = fileURLToPath(new URL('./near-reader.js', import.meta.url));

/**
 * Another process has the old value near, and reads it until it may not. Meanwhile the value is invalidated. Returns false if
 * that process got no time to read before its lease was over: nothing is tested then.
 */
async function readMeanwhile(
  peer: Cache,
  url: string,
  key: string,
  invalidate: () => Promise<unknown>,
): Promise<boolean> {
  await peer.set(key, 'old', { tags: [`tag of ${key}`] });
  const reader: ChildProcess = fork(PROGRAM, [url, key]);
  try {
    assert.deepEqual((await once(reader, 'message'))[0], 'near');
    const last = once(reader, 'message');
    await invalidate();
    const acknowledgedNs = nowNs();
    const [lastNs] = await last;
    const lateMs = (lastNs - acknowledgedNs) / 1e6;
    assert.ok(lateMs < 0, `the old value was read ${lateMs} ms after its delete was acknowledged`);
    return lastNs > 0;
  } finally {
    reader.kill('SIGKILL');
  }
}

describe('near caches over a lone node', () => {
  let server: TestServer;
  let peer: Cache;

  const open = (): Cache => createCache({ url: `redis://127.0.0.1:${server.port}`, ...PATIENT });

  beforeAll(async () => {
    server = await startNuthatch();
    peer = open();
    await peer.ready();
  });
  afterAll(async () => {
    peer?.close();
    await server?.stop();
  });

  test('deletes and writes of any client wait for a process that reads no invalidations', async () => {
    const url = `redis://127.0.0.1:${server.port}`;
    const plain = new Connection({ port: server.port, deadlineMs: 10_000 });
    await plain.ready();
    const ways: Readonly<Record<string, () => Promise<unknown>>> = {
      delete: () => peer.delete('delete'),
      expire: () => peer.expire('expire'),
      set: () => peer.set('set', 'new'),
      tag: () => peer.deleteByTag('tag of tag'),
      clear: () => peer.deleteByPrefix('clear'),
      write: () => peer.writeThrough('write', () => 'new'),
      'a plain SET': () => plain.call(['SET', 'a plain SET', '"new"']),
    };
    try {
      const tests = Object.entries(ways).map(async ([key, way]) => {
        while (!(await readMeanwhile(peer, url, key, way)));
      });
      await Promise.all(tests);
    } finally {
      plain.close();
    }
  });

  test('a process that is stopped does not hold up a delete for long, and reads the new value when it goes on', async () => {
    await peer.set('stopped', 'old');
    const reader = fork(PROGRAM, [`redis://127.0.0.1:${server.port}`, 'stopped', 'when-asked']);
    try {
      assert.deepEqual((await once(reader, 'message'))[0], 'near');
      reader.kill('SIGSTOP');
      await peer.delete('stopped');
      reader.send('read');
      reader.kill('SIGCONT');
      assert.deepEqual((await once(reader, 'message'))[0], 'new');
    } finally {
      reader.kill('SIGKILL');
    }
  });

  test('a push that is lost with its connection', async () => {
    const proxy = await TcpProxy.start(server.port);
    const cache = createCache({
      url: `redis://127.0.0.1:${proxy.port}`,
      near: { maxBytes: '1mb', ttl: '1h' },
      ttl: '1h',
      earlyRefresh: false,
    });
    try {
      await peer.set('lost', 'old');
      while (cache.stats().nearHits === 0) await cache.getOrLoad('lost', () => 'old');
      proxy.hang();
      await peer.delete('lost');
      assert.equal(await cache.getOrLoad('lost', () => 'new'), 'new');
    } finally {
      cache.close();
      await proxy.stop();
    }
  });

  test('a node that is killed and started again knows nothing of its readers, and waits for them', async () => {
    const { port } = server;
    const killAndDelete = async (): Promise<void> => {
      server.signal('SIGKILL');
      await server.stop();
      server = await startNuthatch([], [], port);
      const other = open();
      try {
        await other.delete('killed');
      } finally {
        other.close();
      }
    };
    while (!(await readMeanwhile(peer, `redis://127.0.0.1:${port}`, 'killed', killAndDelete)));
  });
});

describe('near caches over a cluster', () => {
  let cluster: TestCluster;
  let peer: Cache;

  beforeAll(async () => {
    cluster = await startTestCluster({ shards: 1, replicas: 1 });
    peer = createCache({ nodes: cluster.urls, ...PATIENT });
    await peer.ready();
  });
  afterAll(async () => {
    peer?.close();
    await cluster?.stop();
  });

  for (const way of ['delete', 'kill', 'end'] as const) {
    const what = {
      delete: 'a delete',
      kill: 'a delete after the primary died',
      end: 'a delete after a hand-over',
    };
    test(`${what[way]} waits for a process that reads no invalidations`, async () => {
      const [url] = cluster.urls;
      for (let isTested = false; !isTested; ) {
        await cluster.ready();
        const primary = cluster.primaryOf(way);
        isTested = await readMeanwhile(peer, url, way, async () => {
          if (way !== 'delete') await primary[way]();
          await peer.delete(way);
        });
        await primary.start();
      }
    });
  }
});
