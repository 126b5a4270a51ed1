import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block } from '../../base/index.js';
import { resolve } from '../config/options.js';
import {
  encode,
  eventually,
  resp3,
  type TestClient,
  type TestNode,
  withNode,
} from '../test-client.testkit.js';
import { KeyEvents } from './keyspace-notifications.js';

const OK = '+OK\r\n';

/** Subscribes to the events of all keys. `next` returns the next one as `CHANNEL event`. */
async function listen(
  node: TestNode,
  classes = 'AKm',
): Promise<{ next(): Promise<string>; client: TestClient }> {
  const client = await node.connect();
  await client.exchange(`CONFIG SET notify-keyspace-events ${classes}`, OK);
  await client.ask('PSUBSCRIBE', '__key*');
  const next = async (): Promise<string> => ((await client.reply()) as string[]).slice(2).join(' ');
  return { next, client };
}

test('an option turns notifications on from the start', async () => {
  await withNode({ notifyKeyspaceEvents: 'Eh' }, async (node) => {
    const [subscriber, client] = [await node.connect(), await node.connect()];
    await subscriber.ask('SUBSCRIBE', '__keyevent@0__:hset');
    await client.ask('HSET', 'user', 'name', 'Ada');
    assert.deepEqual(await subscriber.reply(), ['message', '__keyevent@0__:hset', 'user']);
  });
  for (const notifyKeyspaceEvents of ['EX', true as never])
    assert.throws(() => resolve({ notifyKeyspaceEvents }), /notifyKeyspaceEvents must be a combination of/);
});

test('expiry and eviction are published with the database', async () => {
  await withNode({ maxMemoryBytes: 4 * 2 ** 20 }, async (node) => {
    const { next } = await listen(node, 'Kxe');
    const client = await node.connect();
    await client.exchange('SELECT 3', OK);
    await client.exchange('SET gone v PXAT 1', OK);
    node.inside.cron.tick();
    assert.equal(await next(), '__keyspace@3__:gone expired');
    const value = 'x'.repeat(100_000);
    for (let i = 0; node.inside.store.stats.evicted === 0; i++) {
      client.send('SET', `k${i}`, value);
      await client.expect(OK);
    }
    assert.equal(await next(), '__keyspace@3__:k0 evicted');
  });
});

test('load lease commands publish what they change', async () => {
  await withNode({}, async (node) => {
    const { next } = await listen(node, 'AKmn');
    const client = await node.connect();
    const events = async (words: string, ...expected: readonly string[]): Promise<void> => {
      await client.ask(...words.split(' '));
      for (const event of expected) assert.equal(await next(), `__keyspace@0__:k ${event}`, words);
    };
    await events('LEASE.GET k', 'keymiss');
    await events('LEASE.FILL k * v PX 100000', 'new', 'set', 'expire');
    await events('LEASE.FILL k * v', 'set');
    await events('LEASE.FILL k no-such-token v');
    await events('LEASE.EXPIRE k', 'expire');
    await events('LEASE.GET k WRITE', 'del');
    await events('LEASE.GET k WRITE');
    await events('LEASE.EXPIRE k');
    await events('SET k v', 'new', 'set');
    await events('DELIFEQ k v', 'del');
  });
});

test('BITFIELD publishes setbit only if bits were set', async () => {
  await withNode({}, async (node) => {
    const { next } = await listen(node, 'AKn');
    const client = await node.connect();
    await client.ask('BITFIELD', 'k', 'OVERFLOW', 'FAIL', 'INCRBY', 'u2', '0', '5');
    await client.ask('BITFIELD', 'k', 'SET', 'u2', '0', '1');
    assert.deepEqual([await next(), await next()], ['__keyspace@0__:k new', '__keyspace@0__:k setbit']);
    await client.ask('DEL', 'k');
    assert.equal(await next(), '__keyspace@0__:k del');
  });
});

test("notifications of a client's own commands follow the reply", async () => {
  await withNode({}, async (node) => {
    const { client } = await listen(node);
    await client.ask('RESET');
    await resp3(client);
    await client.ask('SUBSCRIBE', '__keyspace@0__:b');
    client.write(encode(['MGET', 'a', 'b', 'c']));
    await client.expect('*3\r\n_\r\n_\r\n_\r\n');
    await client.expect('>3\r\n$7\r\nmessage\r\n$16\r\n__keyspace@0__:b\r\n$7\r\nkeymiss\r\n');
  });
});

test('a subscriber that reads events too slowly is closed, without other effects', async () => {
  await withNode({}, async (node) => {
    const { client } = await listen(node);
    const writer = await node.connect();
    writer.send('CONFIG', 'SET', 'client-output-buffer-limit', 'pubsub 100kb 0 0');
    await writer.expect(OK);
    const keys = Array.from({ length: 2_000 }, (_, i) => `${'k'.repeat(1_000)}${i}`);
    writer.send('MSET', ...keys.flatMap((key) => [key, 'v']));
    await writer.expect(OK);
    await client.closed();
    assert.equal(await writer.ask('DBSIZE'), keys.length);
  });
});

test('nothing is queued without subscribers, or if events are off', async () => {
  await withNode({}, async (node) => {
    const { events } = node.inside.keyspace;
    const client = await node.connect();
    assert.equal(events.isOn, false);
    await client.exchange('CONFIG SET notify-keyspace-events A', OK);
    assert.equal(events.isOn, false, 'without K or E, events have no channel');
    await client.exchange('CONFIG SET notify-keyspace-events AK', OK);
    assert.equal(events.wants('set'), false);
    const subscriber = await node.connect();
    await subscriber.ask('SUBSCRIBE', 'other');
    assert.equal(events.wants('set'), true);
    subscriber.close();
    await eventually(() => !events.wants('set'), 'the last subscriber is removed');
  });
});

test('the queue is limited, and lost events are counted', () => {
  const events = new KeyEvents(1_000);
  let calls = 0;
  events.publisher = { hasSubscribers: true, publishSoon: () => calls++ };
  events.parse('KA')?.();
  for (let i = 0; i < 100; i++) events.notify('del', 0, Block.of('key'), 0, 3);
  const sent: string[] = [];
  events.publish((channel, message) => sent.push(`${channel} ${message}`));
  assert.equal(calls, 1);
  assert.ok(sent.length > 5 && sent.length < 20);
  assert.equal(sent.length + events.dropped, 100);
  events.notify('del', 0, Block.of('key'), 0, 3);
  assert.equal(calls, 2);
});
