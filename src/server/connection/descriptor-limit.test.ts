import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually, withNode } from '../test-client.testkit.js';
import { nodeTls } from './certificates.testkit.js';
import { clientCapacity, SPARE_DESCRIPTORS } from './descriptor-limit.js';

test('descriptors are kept for files, and in a cluster for the bus', () => {
  assert.equal(clientCapacity('standalone', 1024, 20).clients, 972);
  assert.equal(clientCapacity('cluster', 1024, 20).clients, 716);
  assert.equal(clientCapacity('cluster', 16, 20).clients, 1);
  assert.equal(clientCapacity('cluster', Number.POSITIVE_INFINITY, 20).clients, Number.POSITIVE_INFINITY);
});

test('connections that never finish their TLS handshake cannot take all descriptors', async () => {
  await withNode(
    { tls: nodeTls },
    async (node) => {
      for (let i = 0; i < 4 + SPARE_DESCRIPTORS; i++) await node.connect();
      await eventually(
        () => node.inside.stats.rejectedConnections === SPARE_DESCRIPTORS / 2,
        'some are refused',
      );
      assert.match(node.logged.join('\n'), /may open only 56 files/);
    },
    (inside) => Object.assign(inside.config, { capacity: clientCapacity('standalone', 56, 20) }),
  );
});
