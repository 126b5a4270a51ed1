import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encode, type TestClient, type TestNode, withNode } from '../test-client.testkit.js';
import { MAX_READ_BYTES, nextReadBytes, READ_BYTES } from './read-size.js';

const MIB = 2 ** 20;
const roomy = { maxClientsBytes: 0, maxQueryBytes: 1024 * MIB };
const partOfRequest = { bytes: READ_BYTES, commands: 0, isHeld: false };

test('reads are small while the requests of a client have to wait', () => {
  assert.equal(nextReadBytes(partOfRequest, 1, roomy), MAX_READ_BYTES);
  assert.equal(nextReadBytes({ ...partOfRequest, isHeld: true }, 1, roomy), READ_BYTES);
});

test('reads shrink with the limits on the memory of clients, but not below the first size', () => {
  const shared = { ...roomy, maxClientsBytes: 64 * MIB };
  assert.equal(nextReadBytes(partOfRequest, 16, shared), MIB / 2);
  assert.equal(nextReadBytes(partOfRequest, 1000, shared), READ_BYTES);
  assert.equal(nextReadBytes(partOfRequest, 1, { ...roomy, maxQueryBytes: MIB }), MIB / 4);
});

test('a node reads large requests in large pieces, and small requests in small pieces again', async () => {
  await withNode({ maxClientsBytes: 64 * MIB }, async (node) => {
    const client = await node.connect();
    const reads = recordReads(node);
    await sendValues(client, 10, 4 * MIB);
    assert.equal(Math.max(...reads.splice(0)), READ_BYTES);
    await sendValues(client, MIB / 2, 8 * MIB);
    assert.ok(Math.max(...reads.splice(0)) > READ_BYTES);
    await sendValues(client, 10, 4 * MIB);
    assert.ok(reads.filter((bytes) => bytes > READ_BYTES).length <= 1);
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
