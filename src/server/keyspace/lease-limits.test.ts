/** How leases affect other parts of the node: tracked keys, memory, limits. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ReplyError, ReplyPush } from '../../resp/index.js';
import { eventually, resp3, type TestClient, withNode } from '../test-client.testkit.js';

/** Takes the lease of a missing key. */
async function token(client: TestClient, key: string): Promise<string> {
  const reply = await client.ask('LEASE.GET', key);
  assert.ok(Array.isArray(reply) && reply[0] === 'load', JSON.stringify(reply));
  return String(reply[1]);
}

async function pushed(client: TestClient): Promise<unknown[]> {
  const push = await client.reply();
  assert.ok(push instanceof ReplyPush, `expected a push: ${JSON.stringify(push)}`);
  return push.items;
}

test('CLIENT CACHING applies to a read that has to wait', async () => {
  for (const [mode, caching] of [
    ['OPTIN', 'YES'],
    ['OPTIN', undefined],
    ['OPTOUT', 'NO'],
    ['OPTOUT', undefined],
  ] as const) {
    await withNode({}, async (node) => {
      const [a, b] = [await node.connect(), await node.connect()];
      await resp3(a);
      await a.ask('CLIENT', 'TRACKING', 'ON', mode, 'NOLOOP');
      const mine = await token(b, 'k');
      if (caching !== undefined) await a.ask('CLIENT', 'CACHING', caching);
      a.send('LEASE.GET', 'k', 'WAIT', '60000');
      await eventually(() => node.inside.waits.count === 1, 'the read waits');
      await b.ask('LEASE.FILL', 'k', mine, 'v');
      const isTracked = (mode === 'OPTIN') === (caching !== undefined);
      if (isTracked) assert.deepEqual(await pushed(a), ['invalidate', ['k']], 'the fill invalidates the key');
      assert.deepEqual(((await a.reply()) as unknown[]).slice(0, 2), ['hit', 'v']);
      await b.ask('DEL', 'k');
      if (isTracked)
        assert.deepEqual(await pushed(a), ['invalidate', ['k']], 'the key is tracked because of the reply');
      else await a.quiet();
    });
  }
});

test('a shared error counts as memory of leases, and is not shared if there is no room', async () => {
  await withNode({}, async (node) => {
    const a = await node.connect();
    const { records } = node.inside.leases.table;
    const error = 'x'.repeat(1_024);
    await a.ask('LEASE.FAIL', 'k', await token(a, 'k'), error, 'PX', '60000');
    assert.ok(records.usedBytes >= 700 + 2 * error.length, `leases use ${records.usedBytes} bytes`);
    await a.ask('DEL', 'k');
    assert.equal(records.usedBytes, 0);
    records.maxBytes = 1_024;
    assert.equal(await a.ask('LEASE.FAIL', 'k', await token(a, 'k'), error, 'PX', '60000'), 1);
    assert.equal(((await a.ask('LEASE.GET', 'k')) as unknown[])[0], 'load');
  });
});

test('the tags of a shared error count as memory of leases, and only NESTED lists them', async () => {
  await withNode({}, async (node) => {
    const a = await node.connect();
    const { records } = node.inside.leases.table;
    const tags = Array.from({ length: 32 }, (_, at) => `${at}`.padEnd(100, 'x'));
    await a.ask('LEASE.FAIL', 'k', await token(a, 'k'), 'why', 'PX', '60000', 'TAGS', '32', ...tags);
    assert.ok(records.usedBytes >= 700 + 32 * 100, `leases use ${records.usedBytes} bytes`);
    assert.deepEqual(await a.ask('LEASE.GET', 'k'), ['failed', 'why']);
    assert.deepEqual(await a.ask('LEASE.GET', 'k', 'NESTED'), ['failed', 'why', null, tags]);
    await a.ask('DEL', 'k');
    assert.equal(records.usedBytes, 0);
  });
});

test('the memory of leases that ended is free for entries again', async () => {
  await withNode({}, async ({ connect, inside }) => {
    const [a, b] = [await connect(), await connect()];
    await a.ask('SET', 'k', 'v');
    for (let i = 0; i < 100; i++) await token(b, `${i}`);
    assert.ok(inside.store.externalBytes > 0);
    b.close();
    await eventually(() => inside.leases.table.records.count === 0, 'its leases end');
    inside.cron.tick();
    assert.equal(inside.store.externalBytes, 0);
  });
});

test('without room for leases, a client is told when to ask again, and the node counts that', async () => {
  await withNode({}, async (node) => {
    const a = await node.connect();
    node.inside.leases.table.records.maxBytes = 0;
    assert.deepEqual(await a.ask('LEASE.GET', 'k'), ['load', null, 50]);
    assert.deepEqual(await a.ask('LEASE.GET', 'k', 'WRITE'), ['load', null, 0]);
    await a.ask('SET', 'k', 'v');
    await a.ask('LEASE.EXPIRE', 'k');
    assert.deepEqual(
      ((await a.ask('LEASE.GET', 'k')) as unknown[]).filter((_, i) => i !== 2),
      ['refresh', 'v', 0, 50],
    );
    assert.match(String(await a.ask('INFO', 'stats')), /load_lease_overflows:3\r/);
    await a.ask('SET', 'k', 'v');
    assert.equal(((await a.ask('LEASE.GET', 'k', 'EARLY')) as unknown[])[0], 'hit');
  });
});

test('invalid arguments are refused with an error that names the limit', async () => {
  await withNode({}, async (node) => {
    const a = await node.connect();
    const errorOf = async (...words: string[]): Promise<string> => {
      const reply = await a.ask(...words);
      assert.ok(reply instanceof ReplyError, `${words.join(' ')}: ${JSON.stringify(reply)}`);
      return reply.text;
    };
    const range = (value: string, min: number, max: number) =>
      `ERR ${value} ms is out of range: it must be from ${min} to ${max}`;
    assert.equal(await errorOf('LEASE.GET', 'k', 'LEASE', '0'), range('0', 1, 60_000));
    assert.equal(await errorOf('LEASE.GET', 'k', 'LEASE', '60001'), range('60001', 1, 60_000));
    assert.equal(await errorOf('LEASE.GET', 'k', 'WAIT', 'x'), 'ERR value is not an integer or out of range');
    assert.equal(await errorOf('LEASE.GET', 'k', 'EARLY', 'WRITE'), 'ERR syntax error');
    assert.equal(await errorOf('LEASE.GET', 'k', 'WAIT'), 'ERR syntax error');
    assert.equal(
      await errorOf('LEASE.GET', 'x'.repeat(65_537)),
      'ERR key is too long: the limit is 65536 bytes',
    );
    assert.equal(await errorOf('LEASE.FILL', 'k', 't', 'v', 'PX', '0'), range('0', 1, 3_153_600_000_000));
    assert.equal(await errorOf('LEASE.FILL', 'k', 't', 'v', 'EX', '1'), 'ERR syntax error');
    assert.equal(await errorOf('LEASE.FAIL', 'k', 't', 'why', 'PX'), 'ERR syntax error');
    assert.equal(await errorOf('LEASE.RENEW', 'k', 't', 'PX', '1'), 'ERR syntax error');
    assert.equal(await a.ask('LEASE.FILL', 'k', 'x'.repeat(1000), 'v'), 0);
    const mine = await token(a, 'k');
    const large = 'x'.repeat(17 * 2 ** 20);
    assert.match(await errorOf('LEASE.FILL', 'k', mine, large), /^OOM/);
    assert.equal(((await a.ask('LEASE.GET', 'k')) as unknown[])[0], 'load', 'the failed fill ends the lease');
  });
});
