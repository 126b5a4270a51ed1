import assert from 'node:assert/strict';
import { test } from 'vitest';
import { withNode } from '../../test-client.testkit.js';

test('LEASE.INCR gives a new counter its lifetime and tags, and keeps those of an existing one', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    assert.equal(await client.ask('LEASE.INCR', 'k', '2', 'PX', '60000', 'TAGS', '1', 'first'), 2);
    assert.equal(await client.ask('LEASE.INCR', 'k', '8', 'PX', '900000', 'TAGS', '1', 'second'), 10);
    assert.equal(await client.ask('INCR', 'k'), 11);
    assert.ok(Number(await client.ask('PTTL', 'k')) <= 60_000);
    await client.ask('LEASE.DELTAG', 'second');
    assert.equal(await client.ask('GET', 'k'), '11');
    await client.ask('LEASE.DELTAG', 'first');
    assert.equal(await client.ask('GET', 'k'), null);
  });
});

test('LEASE.INCR refuses wrong arguments and values, and changes nothing', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await client.ask('MSET', 'k', '1', 'text', '01', 'large', String(Number.MAX_SAFE_INTEGER));
    for (const [words, error] of [
      ['k x', /not an integer/],
      ['k 1 PX', /syntax/],
      ['k 1 PX 0', /out of range/],
      ['k 1 DECODED a', /syntax/],
      ['k 1 TAGS 2 a', /syntax/],
      ['text 1', /not an integer/],
      ['large 1', /out of range/],
    ] as const) {
      assert.match(JSON.stringify(await client.ask('LEASE.INCR', ...words.split(' '))), error, words);
    }
    assert.deepEqual(await client.ask('MGET', 'k', 'text', 'large'), [
      '1',
      '01',
      String(Number.MAX_SAFE_INTEGER),
    ]);
  });
});
