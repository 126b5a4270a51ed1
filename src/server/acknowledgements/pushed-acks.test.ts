/** After LEASE.ACKS PUSH, replies to deletes come at once, and pushes acknowledge them. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { OK, tracker, twoShards, withMember } from '../cluster/cluster-member.testkit.js';
import { resp3, type TestClient, withNode } from '../test-client.testkit.js';

const UNCERTAIN =
  'UNCERTAIN the write was done here, but this node lost its lease before its replicas confirmed it: it may or may not last';

const awaited = (number: number, reply: string): string => `|1\r\n+ack\r\n:${number}\r\n${reply}`;
const acked = (number: number): string => `>2\r\n$3\r\nack\r\n:${number}\r\n`;

async function withAcks(client: TestClient): Promise<TestClient> {
  await resp3(client);
  await client.exchange('LEASE.ACKS PUSH', OK);
  return client;
}

test('replies come at once, and are acknowledged when replicas have the change', async () => {
  await withMember({}, async (node) => {
    node.member.confirmedUpTo = 0;
    const client = await withAcks(await node.connect());
    await client.exchange('SET bar 1', OK);
    await client.exchange('DEL bar', awaited(1, ':1\r\n'));
    await client.exchange('GET bar', '_\r\n');
    await client.exchange('GETDEL bar', awaited(2, '_\r\n'));
    node.member.confirm(2);
    await client.expect(acked(1));
    node.member.confirm();
    await client.expect(acked(2));
    node.member.confirmedUpTo = undefined;
    await client.exchange('DEL bar', ':0\r\n');
    await client.quiet();
  });
});

test('they become uncertain when the lease is lost', async () => {
  await withMember({}, async (node) => {
    node.member.confirmedUpTo = 0;
    const client = await withAcks(await node.connect());
    await client.exchange('DEL bar', awaited(1, ':0\r\n'));
    node.member.become('replica', 2, twoShards({ epoch: 2 }, 2));
    await client.expect(`>3\r\n$3\r\nack\r\n:1\r\n$${UNCERTAIN.length}\r\n${UNCERTAIN}\r\n`);
    assert.equal(node.inside.acks.held.isWaiting, false);
  });
});

test('two clients that delete what the other has near do not wait for each other', async () => {
  await withNode({}, async (node) => {
    const [a, b] = [await tracker(await node.connect()), await tracker(await node.connect())];
    for (const [client, key] of [
      [a, 'k'],
      [b, 'l'],
    ] as const) {
      await client.exchange('LEASE.ACKS PUSH', OK);
      await client.exchange('LEASE.PUSHES 0', ':0\r\n');
      await client.exchange(`SET ${key} 1`, OK);
      await client.exchange(`GET ${key}`, '$1\r\n1\r\n');
    }
    const invalid = (key: string): string => `>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\n${key}\r\n`;
    await a.exchange('DEL l', awaited(1, ':1\r\n'));
    await b.exchange('DEL k', invalid('l'), awaited(1, ':1\r\n'));
    await a.expect(invalid('k'));
    await a.exchange('LEASE.PUSHES 1', ':1\r\n');
    await b.expect(acked(1));
    await b.exchange('LEASE.PUSHES 1', ':1\r\n');
    await a.expect(acked(1));
  });
});

test('a client with ten thousand unacknowledged replies gets the next ones when they are acknowledged', async () => {
  await withMember({}, async (node) => {
    node.member.confirmedUpTo = 0;
    const client = await withAcks(await node.connect());
    const line = '*2\r\n$3\r\nDEL\r\n$3\r\nbar\r\n';
    client.write(line.repeat(10_000));
    for (let i = 1; i <= 10_000; i++) await client.expect(awaited(i, ':0\r\n'));
    client.write(line);
    const other = await node.connect();
    await other.exchange('PING', '+PONG\r\n');
    assert.equal(node.inside.acks.held.sessionCount, 1);
    node.member.confirm();
    await client.expect(':0\r\n');
    for (let i = 1; i <= 10_000; i++) await client.expect(acked(i));
  });
});

test('LEASE.ACKS needs RESP3, and ends with RESET', async () => {
  await withMember({}, async (node) => {
    const client = await node.connect();
    await client.exchange('LEASE.ACKS PUSH', '-ERR LEASE.ACKS PUSH needs RESP3: send HELLO 3 first\r\n');
    await client.exchange('LEASE.ACKS POLL', '-ERR syntax error\r\n');
    await withAcks(client);
    await client.exchange('RESET', '+RESET\r\n');
    node.member.confirmedUpTo = 0;
    await resp3(client);
    client.send('DEL', 'bar');
    const other = await node.connect();
    await other.exchange('PING', '+PONG\r\n');
    assert.equal(node.inside.acks.held.sessionCount, 1);
    node.member.confirm();
    await client.expect(':0\r\n');
  });
});
