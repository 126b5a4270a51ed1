import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually, resp3, type TestClient, withNode } from '../../test-client.testkit.js';

async function load(client: TestClient, key: string): Promise<string> {
  const [status, token] = (await client.ask('LEASE.GET', key)) as [string, string];
  assert.equal(status, 'load');
  return token;
}

async function fill(client: TestClient, key: string, value: string, ...tags: string[]): Promise<void> {
  const options = ['FRESH', '50000', 'PX', '90000', 'TAGS', `${tags.length}`, ...tags];
  assert.equal(await client.ask('LEASE.FILL', key, '*', value, ...options), 1);
}

test('deleting a tag deletes all values that have it, for every client', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await fill(client, 'a', '1', 'red');
    await fill(client, 'b', '2', 'red', 'blue');
    await fill(client, 'c', '3', 'blue');
    await client.ask('SET', 'd', '4');
    assert.equal(await client.ask('STRLEN', 'b'), 1, 'the tags are no part of the value');
    assert.equal(await client.ask('LEASE.DELTAG', 'red', 'unknown'), 1);
    assert.deepEqual(await client.ask('MGET', 'a', 'b', 'c', 'd'), [null, null, '3', '4']);
    assert.equal(await client.ask('EXISTS', 'a', 'b'), 0);
    await fill(client, 'a', '5', 'red');
    assert.deepEqual(
      await client.ask('MGET', 'a', 'b'),
      ['5', null],
      'a new value does not bring back others',
    );
  });
});

test('expiring a tag makes its values stale: one client loads them again, others still read them', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await fill(client, 'a', '1', 'red');
    assert.equal(((await client.ask('LEASE.GET', 'a')) as unknown[])[0], 'hit');
    assert.equal(await client.ask('LEASE.EXPIRETAG', 'red'), 1);
    const [status, value] = (await client.ask('LEASE.GET', 'a')) as unknown[];
    assert.deepEqual([status, value], ['refresh', '1']);
    assert.equal(await client.ask('GET', 'a'), '1');
  });
});

test('a value is not stored if one of its tags was deleted or expired while it was loaded', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    for (const command of ['LEASE.DELTAG', 'LEASE.EXPIRETAG']) {
      const [old, other] = [await load(client, 'old'), await load(client, 'other')];
      assert.equal(await client.ask(command, 'red'), 0, 'no value has the tag yet');
      assert.equal(await client.ask('LEASE.FILL', 'old', old, 'v', 'TAGS', '1', 'red'), 0);
      assert.equal(await client.ask('LEASE.FILL', 'other', other, 'v', 'TAGS', '1', 'blue'), 1);
      const token = await load(client, 'old');
      assert.equal(await client.ask('LEASE.FILL', 'old', token, 'v', 'TAGS', '1', 'red'), 1);
      await client.ask('FLUSHALL');
    }
  });
});

test('clients that keep a value are told when one of its tags is deleted', async () => {
  await withNode({}, async (node) => {
    const [tracker, other] = [await node.connect(), await node.connect()];
    await resp3(tracker);
    await fill(other, 'a', '1', 'red');
    await fill(other, 'b', '2', 'blue');
    // Otherwise the removal of `a` is told, too.
    node.inside.store.isExpiryPaused = true;
    await tracker.exchange('CLIENT TRACKING ON', '+OK\r\n');
    await tracker.exchange('GET a', '$1\r\n1\r\n');
    await other.ask('LEASE.DELTAG', 'red');
    await tracker.expect('>2\r\n$10\r\ninvalidate\r\n*1\r\n$3\r\nred\r\n');
    await tracker.exchange('GET b', '$1\r\n2\r\n');
    await other.ask('LEASE.EXPIRETAG', 'blue');
    await tracker.expect('>2\r\n$10\r\ninvalidate\r\n*1\r\n$4\r\nblue\r\n');
  });
});

test('a tag lives as long as its values, however their TTL is extended, and then frees its memory', async () => {
  const DAY_MS = 86_400_000;
  const extensions = [
    `LEASE.FILL k * v PX ${DAY_MS} TAGS 1 red`,
    'LEASE.FILL k * v TAGS 1 red',
    `PEXPIRE k ${DAY_MS}`,
    'PERSIST k',
    `GETEX k PX ${DAY_MS}`,
    'GETEX k PERSIST',
  ];
  let nowMs = 1_800_000_000_000;
  await withNode({ clock: { wallMs: () => nowMs, monotonicMs: () => performance.now() } }, async (node) => {
    const client = await node.connect();
    for (const line of extensions) {
      const tracker = await node.connect();
      await resp3(tracker);
      await tracker.exchange('CLIENT TRACKING ON', '+OK\r\n');
      await fill(client, 'k', 'v', 'red');
      await fill(client, 'other', 'v', 'red');
      await tracker.exchange('GET other', '$1\r\nv\r\n');
      await client.ask(...line.split(' '));
      // A message about the tag would arrive before this reply.
      await tracker.exchange('PING', '+PONG\r\n');
      nowMs += DAY_MS - 1;
      assert.equal(await client.ask('LEASE.EXPIRETAG', 'red'), 1, line);
      assert.equal(await client.ask('GET', 'k'), 'v', line);
      nowMs += DAY_MS;
      if (line.includes(`${DAY_MS}`))
        await eventually(async () => (await client.ask('DBSIZE')) === 0, `the tag expires after ${line}`);
      await client.ask('FLUSHALL');
    }
  });
});

test('the tag of a value with the longest possible TTL never expires', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await fill(client, 'k', 'v', 'red');
    assert.equal(await client.ask('PEXPIREAT', 'k', `${Number.MAX_SAFE_INTEGER}`), 1);
    assert.match(String(await client.ask('INFO', 'keyspace')), /keys=2,expires=1,/);
    assert.equal(await client.ask('GET', 'k'), 'v');
  });
});

test('only the readers of a tag are told when it expires, and nobody when it is created', async () => {
  let nowMs = 1_800_000_000_000;
  await withNode({ clock: { wallMs: () => nowMs, monotonicMs: () => performance.now() } }, async (node) => {
    const [client, reader, listener] = [await node.connect(), await node.connect(), await node.connect()];
    await Promise.all([resp3(reader), resp3(listener)]);
    await client.ask('CONFIG', 'SET', 'notify-keyspace-events', 'KA');
    await listener.exchange('CLIENT TRACKING ON BCAST PREFIX red', '+OK\r\n');
    await listener.ask('SUBSCRIBE', '__keyspace@0__:red');
    await fill(client, 'k', 'v', 'red');
    await reader.exchange('CLIENT TRACKING ON', '+OK\r\n');
    await reader.exchange('GET k', '$1\r\nv\r\n');
    await client.ask('DEL', 'k');
    await reader.expect('>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n');
    nowMs += 1_000_000;
    await reader.expect('>2\r\n$10\r\ninvalidate\r\n*1\r\n$3\r\nred\r\n');
    await listener.exchange('PING', '+PONG\r\n');
  });
});

test('wrong tags are refused with a reason, and nothing is stored', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await client.ask('SET', 'taken', '1');
    const long = 'x'.repeat(513);
    for (const [tags, reason] of [
      [['0'], /1 to 500 tags/],
      [['501', ...Array<string>(501).fill('t')], /1 to 500 tags/],
      [['33', ...Array<string>(33).fill('t'.repeat(500))], /can take 16832 bytes/],
      [['2', 'a'], /syntax/],
      [['one', 'a'], /not an integer/],
      [['1', long], /512 bytes/],
      [['1', 'taken'], /has a value/],
    ] as const) {
      assert.match(JSON.stringify(await client.ask('LEASE.FILL', 'k', '*', 'v', 'TAGS', ...tags)), reason);
    }
    assert.equal(await client.ask('EXISTS', 'k'), 0);
  });
});

test('SCAN and KEYS do not list the entries of tags', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await fill(client, 'a', '1', 'red');
    assert.deepEqual(await client.ask('KEYS', '*'), ['a']);
    assert.deepEqual(await client.ask('SCAN', '0', 'COUNT', '10000'), ['0', ['a']]);
  });
});

test('every command that keeps the TTL of a value also keeps its tags, inside and outside of scripts', async () => {
  const changes = [
    'SET k 22 KEEPTTL',
    'SET k 22 XX GET KEEPTTL',
    'SET k 22 IFEQ 1 KEEPTTL',
    `SET k ${'x'.repeat(100_000)} KEEPTTL`,
    'APPEND k 2',
    'SETRANGE k 5 2',
    'SETBIT k 100 1',
    'BITFIELD k SET u8 64 1',
    'INCRBY k 100',
    'INCRBYFLOAT k 0.5',
    'LEASE.INCR k 100',
  ];
  await withNode({}, async (node) => {
    const client = await node.connect();
    for (const start of [[], ['EVAL', 'return redis.call(unpack(ARGV))', '0']]) {
      for (const change of changes) {
        const what = [...start, change].join(' ').slice(0, 80);
        await fill(client, 'k', '1', 'red', 'blue');
        await client.ask(...start, ...change.split(' '));
        assert.ok(![null, '1'].includes((await client.ask('GET', 'k')) as string), what);
        assert.ok(Number(await client.ask('PTTL', 'k')) > 0, what);
        await client.ask('LEASE.DELTAG', 'blue');
        assert.equal(await client.ask('EXISTS', 'k'), 0, what);
      }
    }
  });
});

test('SET KEEPTTL leaves a stale value stale, and stores one without tags after its tag was deleted', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    const status = async (): Promise<unknown> =>
      ((await client.ask('LEASE.GET', 'k', 'NOLEASE')) as unknown[])[0];
    await fill(client, 'k', '1', 'red');
    await client.ask('SET', 'k', '2', 'KEEPTTL');
    assert.equal(await status(), 'hit');
    await client.ask('LEASE.EXPIRETAG', 'red');
    await client.ask('SET', 'k', '2', 'KEEPTTL');
    assert.equal(await status(), 'stale');
    await client.ask('LEASE.DELTAG', 'red');
    await client.ask('SET', 'k', '3', 'KEEPTTL');
    await client.ask('LEASE.DELTAG', 'red');
    assert.equal(await client.ask('GET', 'k'), '3');
    await client.ask('LEASE.EXPIRE', 'k');
    await client.ask('SET', 'k', '4', 'KEEPTTL');
    assert.equal(await status(), 'stale');
  });
});
