import assert from 'node:assert/strict';
import { test } from 'vitest';
import { withNode } from '../test-client.testkit.js';
import { memoryLimit } from './available-memory.js';

const OK = '+OK\r\n';

test('CONFIG SET accepts the names and values of `nuthatch start`', async () => {
  // A node that starts small cannot grow to a share of a large machine.
  await withNode({ maxMemoryBytes: 2 ** 30 }, async (node) => {
    const client = await node.connect();
    const cases: readonly [name: string, value: string, nameInRedis: string, result: string | number][] = [
      ['maxmemory', '32Mi', 'maxmemory', 32 * 2 ** 20],
      ['maxmemory', '20.5 MB', 'maxmemory', 20.5 * 2 ** 20],
      ['max-memory', '1%', 'maxmemory', Math.floor(memoryLimit().bytes / 100)],
      ['MAX-MEMORY', '64MiB', 'maxmemory', 2 ** 26],
      ['max-clients', '77', 'maxclients', 77],
      ['max-value', '2Mi', 'proto-max-bulk-len', 2 ** 21],
      ['max-clients-memory', 'off', 'maxmemory-clients', 0],
      ['maxmemory-clients', 'auto', 'maxmemory-clients', 2 ** 27],
      ['tracking-table-max-bytes', 'auto', 'tracking-table-max-bytes', 2 ** 21],
      ['timeout', '1m30s', 'timeout', 90],
      ['idle-timeout', 'off', 'timeout', 0],
      ['tcp-keepalive', '2 min', 'tcp-keepalive', 120],
      ['slowlog-threshold', '5ms', 'slowlog-log-slower-than', 5000],
      ['slowlog-log-slower-than', 'off', 'slowlog-log-slower-than', -1],
      ['latency-threshold', '1s', 'latency-monitor-threshold', 1000],
      ['max-stale', '5s', 'max-stale', 5000],
      ['max-stale', 'always', 'max-stale', -1],
      ['loglevel', 'warn', 'loglevel', 'warning'],
      ['log-level', 'info', 'loglevel', 'notice'],
      ['log-level', 'error', 'loglevel', 'warning'],
    ];
    for (const [name, value, nameInRedis, result] of cases) {
      client.send('CONFIG', 'SET', name, value);
      await client.expect(OK);
      assert.deepEqual(await client.ask('CONFIG', 'GET', nameInRedis), [nameInRedis, String(result)], value);
      assert.deepEqual(await client.ask('CONFIG', 'GET', name), [name, String(result)], value);
    }
    client.send('CONFIG', 'SET', 'output-limit-normal', '2Mi 1Mi 1m30s', 'output-limit-pubsub', 'off');
    await client.expect(OK);
    assert.deepEqual(await client.ask('CONFIG', 'GET', 'client-output-*'), [
      'client-output-buffer-limit',
      'normal 2097152 1048576 90 slave 268435456 67108864 60 pubsub 0 0 0',
    ]);
  });
});

test('CONFIG SET refuses a time that it would have to round, and two names for one parameter', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    for (const [words, name, problem] of [
      ['timeout 500ms', 'timeout', 'argument must be a multiple of 1s'],
      ['timeout 1 idle-timeout 2s', 'idle-timeout', 'duplicate parameter'],
      ['maxmemory 101%', 'maxmemory', 'percentage argument must be less or equal to 100'],
      ['host ::1', 'host', "can't set immutable config"],
    ])
      await client.exchange(
        `CONFIG SET ${words}`,
        `-ERR CONFIG SET failed (possibly related to argument '${name}') - ${problem}\r\n`,
      );
  });
});

test('CONFIG SET password sets the password, and SLOWLOG does not keep it', async () => {
  await withNode({ slowlogThresholdUs: 0 }, async (node) => {
    const client = await node.connect();
    await client.exchange('CONFIG SET password hunter2', OK);
    await client.exchange('AUTH hunter2', OK);
    const slowlog = JSON.stringify(await client.ask('SLOWLOG', 'GET'));
    assert.match(slowlog, /CONFIG/);
    assert.doesNotMatch(slowlog, /hunter2/);
  });
});
