/** Caches over servers that Sentinels watch: the suite of engines, and failovers. */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Cache, ClientError, createCache } from '#layers/client';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { testEngine } from '../conformance/conformance.js';
import { type GroupMember, SentinelServers, startSentinelWorld } from '../conformance/sentinel-world.js';
import { eventually } from '../harness/eventually.js';
import { installed, missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun } from '../harness/test-size.js';

const DOWN_AFTER_MS = 1_000;
const KEYS = Array.from({ length: 20 }, (_, i) => `price:${i}`);

const failovers: Readonly<Record<string, (servers: SentinelServers) => Promise<unknown>>> = {
  'it is killed, and the Sentinel beside it': async ({ primary, sentinels }) => {
    for (const server of [primary.server, sentinels[0]]) server.signal('SIGKILL');
  },
  // What it acknowledges before the connections have moved may be lost.
  'SENTINEL FAILOVER makes it a replica': async (servers) => {
    await servers.failOver();
    await eventually(async () => (await clients(servers.replica, 'other')) === 2, 'the other cache follows');
  },
};

for (const program of ['redis-server', 'valkey-server']) {
  // Valkey is tested only in the full run, and only where it is installed.
  if (program === 'valkey-server' && !(isFullRun && installed(program))) continue;
  const skip = program === 'redis-server' && missingRedis('6.2');
  const traits = { freesOnClose: false, readsPlainly: false, tracks: true };
  testEngine(`${program} and Sentinels`, () => startSentinelWorld(program), traits, skip);

  for (const [what, failOver] of Object.entries(failovers)) {
    test(
      `${program}: all connections of a cache follow the primary when ${what}`,
      skipFor(skip),
      async (t) => {
        const servers = await SentinelServers.start(program, DOWN_AFTER_MS);
        const options = {
          url: servers.url,
          near: { maxBytes: '1mb' },
          deadline: '10s',
          invalidationDeadline: '1m',
        } as const;
        const [old, other] = ['old', 'other'].map((clientName) =>
          createCache({ ...options, connection: { clientName } }),
        );
        t.onTestFinished(async () => {
          await Promise.all([old, other].map((cache) => cache.close()));
          await servers.stop();
        });
        const changed: (string | undefined)[] = [];
        old.on('invalidate', ({ key }) => changed.push(key));
        await Promise.all([old, other].map((cache) => cache.ready()));
        for (const key of KEYS) await other.getOrLoad(key, () => 1);
        for (const key of KEYS) assert.equal(await old.getOrLoad(key, () => 'loaded again'), 1);
        // For values, for other caches, and for the event.
        await eventually(async () => (await clients(servers.primary, 'old')) === 3, 'all are connected');
        await failOver(servers);
        // They are retried until a primary has acknowledged them.
        await Promise.all(KEYS.map((key) => other.delete(key)));
        await eventually(async () => (await clients(servers.replica, 'old')) === 3, 'all follow the primary');
        assert.deepEqual(
          await old.getMany(KEYS),
          KEYS.map(() => undefined),
        );
        await seesChange(other, old, changed);
        if (what.includes('replica')) assert.equal(await clients(servers.primary, 'old'), 0);
      },
    );
  }
}

/** Connections of this name at a server. */
async function clients({ admin }: GroupMember, name: string): Promise<number> {
  for (;;) {
    try {
      await admin.ready();
      const list = await admin.call(['CLIENT', 'LIST'], { decode: utf8Text });
      return JSON.stringify(list).split(` name=${name} `).length - 1;
    } catch (error) {
      // Sentinels close all connections of a server that they make a replica.
      if (!(error instanceof ClientError && error.retryable)) throw error;
    }
  }
}

/** Changes by one cache reach the other. Before its connection for events is ready, they are not reported one by one. */
async function seesChange(by: Cache, to: Cache, changed: readonly (string | undefined)[]): Promise<void> {
  for (let value = 1; value <= 2 || !changed.includes('new'); value++) {
    await by.set('new', value);
    await eventually(async () => (await to.get('new')) === value, 'the change is seen');
  }
}
