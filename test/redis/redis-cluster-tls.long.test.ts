/** A cluster with TLS, whose nodes announce a host name or an IP address. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, test } from 'vitest';
import { type ClientError, createCache } from '#layers/client';
import { RedisCluster } from '../harness/redis-cluster.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const folder = mkdtempSync(join(tmpdir(), 'nuthatch-cluster-tls-'));
const path = (name: string): string => join(folder, name);
afterAll(() => rmSync(folder, { recursive: true }));

function openssl(words: string): void {
  execFileSync('openssl', words.split(' '), { cwd: folder, stdio: 'ignore' });
}

/** For the name `localhost` alone. */
function makeCertificate(): { ca: string; cert: string; key: string } {
  const newKey = 'req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes';
  writeFileSync(path('names'), 'subjectAltName=DNS:localhost\n');
  openssl(`${newKey} -x509 -days 2 -keyout ca.key -out ca.crt -subj /CN=authority`);
  openssl(`${newKey} -keyout node.key -out node.csr -subj /CN=node`);
  openssl(
    'x509 -req -in node.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 2 -extfile names -out node.crt',
  );
  return { ca: path('ca.crt'), cert: path('node.crt'), key: path('node.key') };
}

test(
  'the certificate is for the announced host, or for the name in the URL',
  skipFor(missingRedis()),
  async () => {
    const tls = makeCertificate();
    const connection = { tls: { ca: readFileSync(tls.ca) } };
    const byName = [
      '--cluster-announce-hostname',
      'localhost',
      '--cluster-preferred-endpoint-type',
      'hostname',
    ];
    for (const [args, host] of [
      [byName, 'localhost'],
      [[], '127.0.0.1'],
    ] as const) {
      const cluster = await RedisCluster.start('redis-server', { args, tls });
      const [url] = cluster.urls;
      const cache = createCache({ url, connection, deadline: '10s' });
      const wrong = createCache({ url: url.replace('localhost', '127.0.0.1'), connection });
      try {
        await cache.ready();
        // In all shards.
        for (let i = 0; i < 20; i++) {
          await cache.set(`k:${i}`, i);
          assert.equal(await cache.get(`k:${i}`), i);
        }
        assert.ok(cache.stats().cluster?.nodes.every((node) => node.startsWith(`${host}:`)));
        await assert.rejects(wrong.ready(), (error: ClientError) => error.code === 'TLS_REFUSED');
      } finally {
        await Promise.all([cache.close(), wrong.close()]);
        await cluster.stop();
      }
    }
  },
);
