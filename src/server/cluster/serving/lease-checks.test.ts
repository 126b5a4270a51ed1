/** How often the lease is checked: never only once for writes that together may take longer than its margin. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { encode, resp3 } from '../../test-client.testkit.js';
import { withMember } from '../cluster-member.testkit.js';
import { ShardStore } from '../replication/shard-store.js';

const OK = '+OK\r\n';
/** This clock stands still. Otherwise, a busy machine could end a client's turn, which causes another check. */
const clock = { wallMs: () => 1_700_000_000_000, monotonicMs: () => 10_000 };

test('the lease is checked several times within a long pipeline', async () => {
  await withMember({ clock }, async (node) => {
    const client = await node.connect();
    const writes = 1_000;
    const before = node.member.leaseChecks;
    client.write(encode(['SET', 'bar', '1']).repeat(writes));
    await client.expect(OK.repeat(writes));
    const checks = node.member.leaseChecks - before;
    assert.ok(checks >= writes / 64 && checks < writes / 2, `${checks} checks`);
  });
});

test('the lease is checked after commands that may have taken long', async () => {
  await withMember({ clock }, async (node) => {
    const client = await node.connect();
    const inOneGo = async (lines: readonly string[], replies: readonly string[]): Promise<void> => {
      client.write(lines.map((line) => encode(line.split(' '))).join(''));
      await client.expect(...replies);
    };
    const { member } = node;
    let before = member.leaseChecks;
    await inOneGo(['SET bar 1', 'KEYS nothing', 'SET bar 2'], [OK, '*0\r\n', OK]);
    assert.ok(
      member.leaseChecks - before >= 3,
      'the lease is checked for each write, and before the replies are sent',
    );
    before = member.staleChecks;
    await inOneGo(['GET bar', 'KEYS nothing', 'GET bar'], ['$1\r\n2\r\n', '*0\r\n', '$1\r\n2\r\n']);
    assert.ok(member.staleChecks - before >= 2, 'the staleness is checked for each read');
  });
});

test('the lease is checked after messages to subscribers or tracking clients, of which there may be thousands', async () => {
  await withMember({ clock }, async (node) => {
    const [client, reader] = [await node.connect(), await node.connect()];
    await resp3(reader);
    await reader.exchange('CLIENT TRACKING ON', OK);
    const { member } = node;
    const checksOf = async (behind: readonly string[], reply: string): Promise<number> => {
      const before = member.leaseChecks;
      client.write([['SET', 'bar', '1'], behind, ['SET', 'bar', '2']].map((words) => encode(words)).join(''));
      await client.expect(OK, reply, OK);
      return member.leaseChecks - before;
    };
    assert.equal(
      await checksOf(['SET', '{bar}1', '1'], OK),
      2,
      'the lease is checked once for both writes, and before the replies are sent',
    );
    assert.equal(await checksOf(['PUBLISH', 'c', 'x'], ':0\r\n'), 3);
    await reader.exchange('GET {bar}1', '$1\r\n1\r\n');
    assert.equal(await checksOf(['SET', '{bar}1', '2'], OK), 3);
  });
});

test('the lease is checked after a large request, whichever part is large', async () => {
  await withMember({ clock }, async (node) => {
    const client = await node.connect();
    const { member } = node;
    const large = encode(['SET', 'bar', 'x'.repeat(300_000), 'EX', '9']);
    const before = member.leaseChecks;
    client.write(large + encode(['SET', 'bar', '1']).repeat(2));
    await client.expect(OK, OK, OK);
    assert.ok(
      member.leaseChecks - before >= 3,
      'the lease is checked for the large request, after it, and before the replies are sent',
    );
  });
});

test('the lease is checked after each change of a large value, which may be copied as a whole for replicas', async () => {
  await withMember({ clock }, async (node) => {
    new ShardStore(node.inside, 2 ** 20).setRole(() => {});
    const client = await node.connect();
    const { member } = node;
    const checksOf = async (length: number, ...change: string[]): Promise<number> => {
      await client.ask('SET', 'bar', 'x'.repeat(length));
      const before = member.leaseChecks;
      client.write(encode(change).repeat(10));
      await client.expect(`:${length}\r\n`.repeat(10));
      return member.leaseChecks - before;
    };
    assert.equal(
      await checksOf(100, 'APPEND', 'bar', ''),
      2,
      'the lease is checked once for all changes of a small value, and before the replies are sent',
    );
    assert.equal(await checksOf(100_000, 'APPEND', 'bar', ''), 11);
  });
});

test('the lease is checked only before and after a transaction, which is executed as a whole', async () => {
  await withMember({ clock }, async (node) => {
    const client = await node.connect();
    const { member } = node;
    await client.exchange('MULTI', OK);
    for (let i = 0; i < 100; i++) await client.exchange(`SET bar ${i}`, '+QUEUED\r\n');
    const before = member.leaseChecks;
    await client.exchange('EXEC', `*100\r\n${OK.repeat(100)}`);
    assert.equal(member.leaseChecks - before, 2);
  });
});
