import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { describe, it } from 'vitest';
import { freeClusterPorts } from '#test/harness/ports.js';
import { freeRow, takenPort } from './ports.js';

describe('ports of nodes', () => {
  it('finds consecutive free ports whose bus ports are free too', async () => {
    const host = '127.0.0.1';
    // The search that skips a taken port must also stay within the reserved ports.
    const start = await freeClusterPorts(8);
    assert.equal(await freeRow(host, start, 4), start);
    assert.equal(await takenPort(host, start, 4), undefined);
    for (const taken of [start + 1, start + 10_002]) {
      const server = createServer().listen(taken, host);
      await new Promise((resolve) => server.once('listening', resolve));
      const found = await takenPort(host, start, 4);
      assert.deepEqual(found, { port: taken > start + 9000 ? taken - 10_000 : taken, taken });
      const next = (await freeRow(host, start, 4)) ?? assert.fail();
      assert.ok(next > (found?.port ?? 0));
      await new Promise((resolve) => server.close(resolve));
    }
    assert.equal(await freeRow(host, 55_534, 4), undefined);
  });
});
