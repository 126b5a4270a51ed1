import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { setImmediate } from 'node:timers/promises';
import { test } from 'vitest';
import { encode, eventually, type TestClient, type TestNode, withNode } from '../test-client.testkit.js';
import { MAX_READ_BYTES, nextReadBytes, READ_BYTES, type ReadSizeNode } from './read-size.js';

const MIB = 2 ** 20;

function nodeWith(clients: number, maxClientsBytes: number, maxQueryBytes = 1024 * MIB): ReadSizeNode {
  return { sessions: { size: clients }, config: { maxClientsBytes, maxQueryBytes } };
}

test('the size of reads follows the request that a read has left incomplete', () => {
  assert.equal(nextReadBytes(nodeWith(1, 0), 50_000, false), MAX_READ_BYTES);
  assert.equal(nextReadBytes(nodeWith(1, 0), 50, false), READ_BYTES);
  assert.equal(nextReadBytes(nodeWith(1, 0), 0, false), undefined);
});

test('reads are small while the requests of a client have to wait', () => {
  assert.equal(nextReadBytes(nodeWith(1, 0), 50_000, true), READ_BYTES);
  assert.equal(nextReadBytes(nodeWith(1, 0), 0, true), READ_BYTES);
});

test('reads shrink with the limits on the memory of clients, but not below the first size', () => {
  assert.equal(nextReadBytes(nodeWith(16, 64 * MIB), 50_000, false), MIB / 2);
  assert.equal(nextReadBytes(nodeWith(1000, 64 * MIB), 50_000, false), READ_BYTES);
  assert.equal(nextReadBytes(nodeWith(1, 0, MIB), 50_000, false), MIB / 4);
});

test('a node reads large requests in large pieces, and small requests in small pieces again', async () => {
  await withNode({ maxClientsBytes: 64 * MIB }, async (node) => {
    const client = await node.connect();
    const reads = recordReads(node);
    await sendValues(client, 10, 4 * MIB);
    assert.equal(Math.max(...reads.splice(0)), READ_BYTES);
    await sendValues(client, MIB / 2, 8 * MIB);
    assert.ok(Math.max(...reads.splice(0)) > READ_BYTES);
    client.write('PI');
    await eventually(() => reads.splice(0).length > 0, 'the start of a small request is read');
    client.write('NG\r\n');
    await client.expect('+PONG\r\n');
    await sendValues(client, 10, 4 * MIB);
    assert.equal(Math.max(...reads), READ_BYTES);
  });
});

test('a client that keeps sending large requests leaves the other clients their turn', async () => {
  // This limit makes large reads take 256 KB, which is less than the kernel's buffer holds.
  await withNode({ maxQueryBytes: MIB }, async (node) => {
    const reads = recordReads(node);
    const sender = `
      const request = '*3\\r\\n$3\\r\\nSET\\r\\n$1\\r\\nk\\r\\n$500000\\r\\n' + 'v'.repeat(500_000) + '\\r\\n';
      require('node:net').connect(${node.running.port}, '127.0.0.1').resume().end(Buffer.from(request.repeat(40)));`;
    const child = spawn(process.execPath, ['--eval', sender]);
    let mostBytes = 0;
    while (child.exitCode === null) {
      // The pause lets the kernel's buffer fill up.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
      await setImmediate();
      const bytes = reads.splice(0).reduce((sum, read) => sum + read, 0);
      mostBytes = Math.max(mostBytes, bytes);
    }
    assert.ok(mostBytes > READ_BYTES && child.exitCode === 0, 'the requests were read');
    // A turn begins with a small read, and ends with one large read. If the small read happens to end near the start of
    // a request, the node cannot tell yet that it is a large one, and makes a second small read.
    assert.ok(mostBytes <= MIB / 4 + 2 * READ_BYTES, `${mostBytes} bytes were read in one iteration`);
  });
});

/** Returns a list to which the size of each further read is added. */
function recordReads({ inside: { intake } }: TestNode): number[] {
  const reads: number[] = [];
  const receive = intake.receive.bind(intake);
  intake.receive = (session, block, end) => {
    reads.push(end);
    receive(session, block, end);
  };
  return reads;
}

async function sendValues(client: TestClient, valueBytes: number, totalBytes: number): Promise<void> {
  const request = encode(['SET', 'key', 'v'.repeat(valueBytes)]);
  const count = Math.ceil(totalBytes / request.length);
  client.write(request.repeat(count));
  await client.expect('+OK\r\n'.repeat(count));
}
