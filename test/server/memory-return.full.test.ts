/** The resident memory of real processes falls again after their keys are gone. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { ask, infoField } from '../harness/node-info.js';
import { startNuthatch } from '../harness/servers.js';

const MIB = 2 ** 20;
const KEYS = 200;
const VALUE = Buffer.alloc(MIB, 'v');
/** The keys take 200 MB. The rest of the process also grows somewhat while they are written. */
const LEFT_BYTES = 70 * MIB;

async function fill(port: number): Promise<void> {
  const connection = await RawConnection.open(port);
  for (let i = 0; i < KEYS; i++) assert.equal(await connection.call('SET', `key:${i}`, VALUE), 'OK');
  // The store remembers where the last short value was read.
  await connection.call('SET', 'short', 'v');
  await connection.call('GET', 'short');
  connection.close();
}

function fallsTo(port: number, bytes: number): Promise<void> {
  const isLow = async (): Promise<boolean> => (await infoField(port, 'used_memory_rss')) < bytes;
  return eventually(isLow, `the process takes less than ${bytes} bytes`, {
    timeoutMs: 60_000,
    intervalMs: 200,
  });
}

test('FLUSHALL returns the memory without a purge, even if it is all in one chunk', async (t) => {
  const node = await startNuthatch(['--max-memory', '4gb']);
  t.onTestFinished(() => node.stop());
  const emptyBytes = await infoField(node.port, 'used_memory_rss');
  await fill(node.port);
  await ask(node.port, 'FLUSHALL');
  await fallsTo(node.port, emptyBytes + LEFT_BYTES);
  assert.doesNotMatch(node.output, /Warning/);
});

test('MEMORY PURGE returns the memory of deleted keys each time, and keeps the other keys', async (t) => {
  const node = await startNuthatch();
  t.onTestFinished(() => node.stop());
  const emptyBytes = await infoField(node.port, 'used_memory_rss');
  for (let round = 0; round < 3; round++) {
    await fill(node.port);
    await ask(node.port, 'DEL', ...Array.from({ length: KEYS - 1 }, (_, i) => `key:${i}`));
    assert.equal(await ask(node.port, 'MEMORY', 'PURGE'), 'OK');
    await fallsTo(node.port, emptyBytes + LEFT_BYTES);
    assert.ok((await ask(node.port, 'GET', `key:${KEYS - 1}`)) === VALUE.toString());
  }
});
