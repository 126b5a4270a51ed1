/** A new process far from its cache: the first call finds the cached value, and does not load it. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { type CacheOptions, createCache } from '#layers/client';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { type Relay, TcpProxy } from '../harness/tcp-proxy.js';

/** A round trip of 50 ms. */
const DELAY_MS = 25;
/** On a busy machine the first call may load, rightly. Then another cache is tried. */
const PATIENCE_MS = 60_000;

/** Makes the server seem far away. The client's first bytes wait one extra round trip, like a TCP handshake. */
const distant: Relay = (client, server) => ({
  onClientData: delayedWriter(server, 2 * DELAY_MS),
  onServerData: delayedWriter(client, 0),
});

function delayedWriter(to: Socket, handshakeMs: number): (chunk: Buffer) => void {
  const chunks: Buffer[] = [];
  const connectedMs = performance.now() + handshakeMs;
  return (chunk) => {
    chunks.push(chunk);
    const waitMs = Math.max(0, connectedMs - performance.now()) + DELAY_MS;
    // Timers of different lengths may fire out of order, so each one sends the oldest chunk.
    setTimeout(() => to.write(chunks.shift() as Buffer), waitMs);
  };
}

const noOpenssl =
  spawnSync('openssl', ['version']).status !== 0 && 'openssl is not installed: apt-get install openssl';

interface Way {
  readonly skip: string | false;
  readonly start: () => Promise<TestServer | undefined>;
  /** `{port}` is that of the server. */
  readonly url: string;
  readonly options?: () => Partial<CacheOptions>;
}

const folder = mkdtempSync(join(tmpdir(), 'nuthatch-'));
process.once('exit', () => rmSync(folder, { recursive: true }));

function secureNode(): Promise<TestServer> {
  const words =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -keyout key -out cert -subj /CN=x -addext subjectAltName=IP:127.0.0.1';
  execFileSync('openssl', words.split(' '), { cwd: folder, stdio: 'ignore' });
  return startNuthatch(['--tls-cert', join(folder, 'cert'), '--tls-key', join(folder, 'key')]);
}

const near = { maxBytes: '1mb' } as const;
const ways: Readonly<Record<string, Way>> = {
  'a node with TLS, with a near cache': {
    skip: noOpenssl,
    start: secureNode,
    url: 'rediss://127.0.0.1:{port}',
    options: () => ({ near, connection: { tls: { ca: readFileSync(join(folder, 'cert')) } } }),
  },
  Redis: { skip: missingRedis(), start: () => startRedis(), url: 'redis://127.0.0.1:{port}/2' },
};

for (const [name, { skip, start, url, options }] of Object.entries(ways)) {
  test(name, skipFor(skip), async (t) => {
    const server = (await start()) as TestServer;
    const proxy = await TcpProxy.start(server.port, { relay: distant });
    t.onTestFinished(async () => {
      await proxy.stop();
      await server.stop();
    });
    const cacheAt = (port: number, more: CacheOptions = {}) =>
      createCache({ url: url.replace('{port}', `${port}`), ...options?.(), ...more });
    // On a busy machine the value would not be stored within the usual deadline.
    const writer = cacheAt(server.port, { deadline: '30s' });
    await writer.set('k', 'cached');
    await writer.close();
    let found: unknown;
    let connections = 0;
    const untilMs = performance.now() + PATIENCE_MS;
    while (found !== 'cached' && performance.now() < untilMs) {
      const before = proxy.connections;
      const cache = cacheAt(proxy.port);
      found = await cache.get('k');
      connections = proxy.connections - before;
      await cache.close();
    }
    assert.equal(found, 'cached');
    assert.equal(connections, 4, 'one for values, one for the other caches, and two samples of the address');
  });
}
