import assert from 'node:assert/strict';
import { describe, test } from 'vitest';
import type { Reply } from '../../../resp/index.js';
import { error, p, withMember } from '../../cluster/cluster-member.testkit.js';
import { type TestClient, withNode } from '../../test-client.testkit.js';

const OK = '+OK\r\n';
const START = 'HOTKEYS START METRICS';

/** Time stands still, so no operation grows old. */
const clock = { wallMs: () => 1_000_000, monotonicMs: () => 0 };

/** RESP2 returns a map as an array of names and values. */
function fieldsOf(reply: Reply<string>): Record<string, Reply<string>> {
  const items = reply as Reply<string>[];
  return Object.fromEntries(
    Array.from({ length: items.length / 2 }, (_, i) => [items[2 * i], items[2 * i + 1]]),
  );
}

async function rows(
  client: TestClient,
  ...words: readonly string[]
): Promise<Record<string, Reply<string>>[]> {
  return ((await client.ask('HOTKEYS', ...words)) as Reply<string>[]).map(fieldsOf);
}

describe('HOTKEYS without a session, as in Valkey', () => {
  test('GET returns the keys with the most operations, each with its database', async () => {
    await withNode({ clock }, async (node) => {
      const client = await node.connect();
      assert.deepEqual(await client.ask('HOTKEYS', 'GET'), []);
      for (let i = 0; i < 30; i++) await client.exchange('GET missing', '$-1\r\n');
      await client.exchange('SELECT 3', OK);
      for (let i = 0; i < 20; i++) await client.exchange('SET written v', OK);
      const [first, second] = await rows(client, 'GET');
      assert.deepEqual(first, { key: 'missing', db: 0, qps: 30 });
      assert.deepEqual(second, { key: 'written', db: 3, qps: 20 });
      const [row] = await rows(client, 'TOP', 'BYTES', 'COUNT', '1');
      assert.deepEqual(Object.keys(row), ['key', 'db', 'reads', 'writes', 'bytes', 'near-hits', 'is-hot']);
      await client.exchange('CONFIG SET hotkeys-top-k 1', OK);
      assert.equal((await rows(client, 'GET')).length, 1);
    });
  });

  test('counts what a client does with a key once, and looks at its metadata not at all', async () => {
    await withNode({ clock }, async (node) => {
      const client = await node.connect();
      const commands =
        'GET a|SET a v|MGET a a|EXISTS a|TYPE a|TTL a|DEL a|DEL a|LEASE.GET a|EXPIRE a 1|TOUCH a|INCR a';
      for (const words of commands.split('|')) await client.ask(...words.split(' '));
      for (const words of ['MULTI', 'GET a', 'EXEC']) await client.ask(...words.split(' '));
      assert.equal(node.inside.hotKeys.basis.samples, 14);
      for (const words of ['OBJECT ENCODING a', 'MEMORY USAGE a', 'WATCH a', 'DBSIZE', 'PUBLISH a b'])
        await client.ask(...words.split(' '));
      assert.equal(node.inside.hotKeys.basis.samples, 14);
      await client.ask('RENAME', 'a', 'b');
      assert.equal(node.inside.hotKeys.basis.samples, 16);
    });
  });

  test('RESET and FLUSHALL begin to count anew, FLUSHDB for its database', async () => {
    await withNode({ clock }, async (node) => {
      const client = await node.connect();
      const counted = async () => (await rows(client, 'GET')).map(({ key }) => key);
      for (const end of ['HOTKEYS RESET', 'FLUSHALL', 'FLUSHDB']) {
        for (let i = 0; i < 50; i++) await client.exchange('SET k v', OK);
        assert.deepEqual(await counted(), ['k']);
        await client.exchange(end, OK);
        assert.deepEqual(await counted(), []);
      }
    });
  });

  test('top-k 0 switches it off, also for OBJECT FREQ', async () => {
    await withNode({ clock }, async (node) => {
      const client = await node.connect();
      for (let i = 0; i < 50; i++) await client.exchange('SET k v', OK);
      assert.ok(Number(await client.ask('OBJECT', 'FREQ', 'k')) > 0);
      await client.exchange('CONFIG SET hotkeys-top-k 0', OK);
      assert.deepEqual(await rows(client, 'GET'), []);
      assert.match(
        String(((await client.ask('OBJECT', 'FREQ', 'k')) as { text: string }).text),
        /not tracked/,
      );
      await client.exchange('HOTKEYS RESET', OK);
    });
  });
});

describe('HOTKEYS START, as in Redis', () => {
  test('measures time and bytes; the bytes are those that Redis 8.8 counts', async () => {
    // With a real clock, one interrupted command could leave the other keys too small a share to be listed.
    let nowMs = 0;
    const clock = { wallMs: Date.now, monotonicMs: () => ++nowMs };
    await withNode({ clock }, async (node) => {
      const client = await node.connect();
      await client.exchange(`${START} 2 CPU NET COUNT 4`, OK);
      await client.exchange('SET key1 value1', OK);
      await client.exchange('MSET a 1 b 2 c 3', OK);
      await client.exchange('GET nokey', '$-1\r\n');
      await client.exchange('OBJECT ENCODING key1', '$6\r\nembstr\r\n');
      await client.exchange(`${START} 1 CPU`, error('ERR hotkey tracking session already in progress'));
      await client.exchange(
        'HOTKEYS RESET',
        error('ERR hotkey tracking session in progress, stop tracking first'),
      );
      await client.exchange('HOTKEYS STOP', OK);
      await client.exchange('HOTKEYS STOP', '$-1\r\n');
      await client.exchange('GET key1', '$6\r\nvalue1\r\n');
      const [result] = await rows(client, 'GET');
      assert.deepEqual(Object.keys(result), [
        'tracking-active',
        'sample-ratio',
        'selected-slots',
        'all-commands-all-slots-us',
        'net-bytes-all-commands-all-slots',
        'collection-start-time-unix-ms',
        'collection-duration-ms',
        'total-cpu-time-user-ms',
        'total-cpu-time-sys-ms',
        'total-net-bytes',
        'by-cpu-time-us',
        'by-net-bytes',
      ]);
      assert.equal(result['tracking-active'], 0);
      assert.deepEqual(result['selected-slots'], [[0, 16383]]);
      assert.equal(result['net-bytes-all-commands-all-slots'], 182);
      const bytes = fieldsOf(result['by-net-bytes']);
      assert.equal(Object.keys(bytes).length, 4);
      assert.deepEqual([bytes['key1'], bytes['nokey']], [92, 29]);
      assert.equal(Object.keys(fieldsOf(result['by-cpu-time-us'])).length, 4);
      await client.exchange('HOTKEYS RESET', OK);
      assert.ok('qps' in (await rows(client, 'GET'))[0], 'the list of Valkey again');
    });
  });

  test('estimates what it does not record, and ends after its duration', async () => {
    let nowMs = 0;
    const clock = { wallMs: () => 1_000_000 + nowMs, monotonicMs: () => nowMs };
    await withNode({ clock }, async (node) => {
      const client = await node.connect();
      await client.exchange(`${START} 1 NET SAMPLE 10 DURATION 5`, OK);
      for (let i = 0; i < 2000; i++) client.send('GET', 'key');
      await client.expect('$-1\r\n'.repeat(2000));
      nowMs = 4999;
      assert.equal((await rows(client, 'GET'))[0]['tracking-active'], 1);
      nowMs = 5000;
      const [result] = await rows(client, 'GET');
      assert.equal(result['tracking-active'], 0);
      assert.equal(result['collection-duration-ms'], 5000);
      const share = Number(fieldsOf(result['by-net-bytes'])['key']) / (2000 * 27);
      assert.ok(share > 0.5 && share < 1.5, `${share}`);
      assert.equal(result['total-net-bytes'], fieldsOf(result['by-net-bytes'])['key']);
    });
  });

  test('refuses wrong arguments with the errors of Redis 8.8', async () => {
    await withNode({}, async (node) => {
      const client = await node.connect();
      for (const [words, text] of [
        ['', 'METRICS parameter is required'],
        ['METRICS', 'METRICS parameter is required'],
        ['COUNT 3 METRICS 1 CPU', 'METRICS parameter is required'],
        ['METRICS x CPU', 'METRICS count must be > 0 and <= 2'],
        ['METRICS 2 CPU', 'METRICS count does not match number of metric types provided'],
        ['METRICS 2 CPU CPU', 'METRICS CPU defined more than once!'],
        ['METRICS 1 GPU', 'METRICS no valid metrics passed. Supported: CPU|NET'],
        ['METRICS 1 CPU NET', 'syntax error'],
        ['METRICS 1 CPU COUNT', 'syntax error'],
        ['METRICS 1 CPU COUNT 65', 'COUNT must be between 1 and 64'],
        ['METRICS 1 CPU SAMPLE 0', 'SAMPLE ratio must be positive'],
        ['METRICS 1 CPU SLOTS 1 1', 'SLOTS parameter cannot be used in non-cluster mode'],
      ])
        await client.exchange(`HOTKEYS START ${words}`.trim(), error(`ERR ${text}`));
    });
  });

  test('measures chosen slots of a cluster node', async () => {
    await withMember({ self: p }, async (node) => {
      const client = await node.connect();
      const slots = `${START} 1 NET SLOTS`;
      for (const [words, text] of [
        ['0', 'SLOTS count must be between 1 and 16384'],
        ['2 1', 'not enough slot numbers provided'],
        ['2 1 1', 'duplicate slot number'],
        ['1 9000', 'slot 9000 not handled by this node'],
        ['1 x', 'Invalid or out of range slot'],
        ['1 1 SLOTS 1 2', 'SLOTS parameter already specified'],
      ])
        await client.exchange(`${slots} ${words}`, error(`ERR ${text}`));
      // The slot of bar is 5061.
      await client.exchange(`${slots} 4 9 5061 8 7 SAMPLE 1`, OK);
      await client.exchange('GET bar', '$-1\r\n');
      await client.exchange('GET {bar}2', '$-1\r\n');
      await client.exchange('GET a{b}', '$-1\r\n');
      const [result] = await rows(client, 'GET');
      assert.deepEqual(result['selected-slots'], [[7, 9], [5061]]);
      assert.equal(result['net-bytes-all-commands-selected-slots'], 27 + 30);
      assert.deepEqual(Object.keys(fieldsOf(result['by-net-bytes'])), ['{bar}2', 'bar']);
      await client.exchange('HOTKEYS STOP', OK);
      await client.exchange(`${START} 1 CPU`, OK);
      assert.deepEqual((await rows(client, 'GET'))[0]['selected-slots'], [[0, 8191]]);
    });
  });
});

test('reported near hits are counted in total, and listed for keys that are not hot', async () => {
  let nowMs = 0;
  await withNode({ clock: { ...clock, monotonicMs: () => nowMs } }, async (node) => {
    const [client, operator] = [await node.connect(), await node.connect()];
    await client.ask('HELLO', '3');
    await client.ask('CLIENT', 'TRACKING', 'ON');
    for (let beat = 0; beat < 60; beat++) {
      await client.ask('LEASE.PUSHES', '0', 'product', '20', '', '-1000');
      nowMs += 250;
      node.inside.hotKeys.tick(nowMs);
    }
    assert.equal(node.inside.stats.nearCacheHits, 60 * 1020);
    const listed = (await rows(operator, 'TOP')).map((row) => [row['key'], row['near-hits'], row['is-hot']]);
    assert.deepEqual(listed, [['product', 80, 0]]);
    await operator.exchange('HOTKEYS RESET', OK);
    assert.deepEqual(await rows(operator, 'TOP'), []);
  });
});
