import assert from 'node:assert/strict';
import { test } from 'vitest';
import { verifyStore } from '../../store/store-checks.testkit.js';
import { eventually, resp3, withNode } from '../test-client.testkit.js';

const OK = '+OK\r\n';
const invalid = (key: string): string => `>2\r\n$10\r\ninvalidate\r\n*1\r\n$${key.length}\r\n${key}\r\n`;

test('tracking-table-max-keys limits how many keys are tracked: readers of removed keys get an invalidation', async () => {
  await withNode({}, async (node) => {
    const [client, operator] = [await node.connect(), await node.connect()];
    await resp3(client);
    await client.exchange('CLIENT TRACKING ON', OK);
    for (const key of ['a', 'b', 'c']) await client.exchange(`GET ${key}`, '_\r\n');
    await operator.exchange('CONFIG SET tracking-table-max-keys 2', OK);
    await client.expect(invalid('a'));
    await client.exchange('GET d', '_\r\n', invalid('b'));
    assert.equal(node.inside.tracking.table.keys, 2);
    node.inside.tracking.table.maxKeys = 1;
    assert.equal(
      node.inside.tracking.table.keys,
      2,
      'a smaller limit is reached in slices, by the regular tick',
    );
    await operator.exchange('CONFIG SET tracking-table-max-keys 0', OK);
    await client.exchange('GET e', '_\r\n');
    assert.equal(node.inside.tracking.table.keys, 3);
    await client.quiet();
  });
});

test('the last client may be closed because it has no room for the invalidation of a removed key', async () => {
  await withNode({}, async (node) => {
    const [client, operator] = [await node.connect(), await node.connect()];
    await resp3(client);
    await client.exchange('CLIENT TRACKING ON', OK);
    const name = (i: number): string => `${i}${'x'.repeat(2_000)}`;
    for (let i = 0; i < 20; i++) await client.exchange(`GET ${name(i)}`, '_\r\n');
    operator.send('CONFIG', 'SET', 'client-output-buffer-limit', 'normal 1000 0 0');
    await operator.expect(OK);
    await operator.exchange('CONFIG SET tracking-table-max-keys 1', OK);
    const { tracking } = node.inside;
    await eventually(() => tracking.clientCount === 0 && tracking.table.keys === 0, 'the table is empty');
    verifyStore(tracking.table['store']);
    await operator.exchange('PING', '+PONG\r\n');
  });
});
