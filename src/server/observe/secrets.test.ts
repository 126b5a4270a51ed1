import assert from 'node:assert/strict';
import { test } from 'vitest';
import { withNode } from '../test-client.testkit.js';

const mistakes = [
  'CONFIG SET requirepas hunter2',
  'CONFIG SET password hunter2',
  'CONFIG SET cluster-secret hunter2',
  'CONFIG SET requirepass my hunter2',
  'CONFIG SET requirepass my hunter2 hunter2',
  'CONFIG SET requirepass = hunter2',
  'CONFIG SET requirepass=hunter2 timeout 0',
  'CONFIG SET maxmemory requirepass hunter2',
  'CONFIG SET masterauth hunter2',
  'CONFIG REQUIREPASS hunter2',
  'HELLO AUTH default hunter2',
  'HELLO 2 AUHT default hunter2',
  'HELLO 2 AUTH default my hunter2',
  'AUTH default my hunter2',
];

test('SLOWLOG, MONITOR and the log show no password of a refused request, wherever it stands', async () => {
  await withNode({ slowlogThresholdUs: 0 }, async (node) => {
    const [client, monitor] = [await node.connect(), await node.connect()];
    await monitor.exchange('MONITOR', '+OK\r\n');
    for (const mistake of mistakes) await client.ask(...mistake.split(' '));
    await client.ask('CONFIG', 'SET', 'timeout', '0', 'nosuch', 'hunter2');
    const slowlog = JSON.stringify(await client.ask('SLOWLOG', 'GET', '-1'));
    assert.doesNotMatch(slowlog, /hunter2/);
    assert.match(slowlog, /"CONFIG","SET","timeout","0","\(redacted\)"/, 'harmless settings stay visible');
    await client.ask('ECHO', 'end');
    for (let line = ''; !line.includes('"end"'); ) {
      line = String(await monitor.reply());
      assert.doesNotMatch(line, /hunter2/);
    }
    assert.doesNotMatch(node.logged.join('\n'), /hunter2/);
  });
});
