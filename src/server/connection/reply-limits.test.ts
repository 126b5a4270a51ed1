/** Limits apply while a large reply or a long list of subscriptions is built, not only afterwards. */
import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { withMember } from '../cluster/cluster-member.testkit.js';
import { defaults } from '../config/options.js';
import { DirectClient, encodeAll } from '../dispatch/direct-client.testkit.js';
import type { NodeRuntime } from '../node-runtime.js';
import { withNode } from '../test-client.testkit.js';

const MIB = 2 ** 20;
const LIMIT = 2 * MIB;

/** A stopped clock, so that no client has to wait for its next turn on a busy machine. */
const clock = { wallMs: () => 1_800_000_000_000, monotonicMs: () => 0 };

const times = <T>(count: number, item: T): T[] => Array.from({ length: count }, () => item);
const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `name:${i}`);

/** Sends requests that must close their client. Returns how many bytes of replies the node has built for it. */
function builtBytes(node: NodeRuntime, ...commands: readonly (readonly string[])[]): number {
  const client = new DirectClient(node);
  client.takes = false;
  const drop = node.outbox.drop.bind(node.outbox);
  let bytes = 0;
  node.outbox.drop = (session) => {
    bytes = session.out.length + session.inFlightBytes;
    drop(session);
  };
  client.send(encodeAll(...commands));
  node.outbox.drop = drop;
  assert.ok(client.session.closed, 'the client is closed');
  return bytes;
}

test('a reply stops growing when it reaches maxmemory-clients', async () => {
  await withNode({ clock, maxClientsBytes: LIMIT }, async ({ inside, logged }) => {
    const other = new DirectClient(inside);
    other.send(encodeAll(['SET', 'large', 'v'.repeat(100_000)], ['SET', 'small', 'v'.repeat(500)]));
    for (const name of names(100)) other.send(encodeAll(['SET', name.padEnd(60_000), '']));
    const commands = [
      ['MGET', ...times(200, 'large')],
      ['MGET', ...times(20_000, 'small')],
      ['KEYS', '*'],
      ['SCAN', '0', 'COUNT', '1000'],
      ['COMMAND', 'INFO', ...times(30_000, 'set')],
      ['COMMAND', 'DOCS', ...times(10_000, 'set')],
    ];
    for (const command of commands)
      assert.ok(builtBytes(inside, command) < 1.1 * LIMIT, command.slice(0, 2).join(' '));
    assert.equal(inside.stats.evictedClients, commands.length);
    assert.match(logged.join('\n'), /a reply would exceed maxmemory-clients \(2097152 bytes\)/);
    assert.equal(other.send(encodeAll(['PING'])), '+PONG\r\n');
  });
});

test('a reply stops growing when it reaches the output limit, also with CLIENT NO-EVICT', async () => {
  const normal = { hardBytes: 3 * LIMIT, softBytes: 0, softSeconds: 0 };
  const outputLimits = { ...defaults.outputLimits, normal };
  await withNode({ clock, maxClientsBytes: LIMIT, outputLimits }, async ({ inside }) => {
    const bytes = builtBytes(
      inside,
      ['CLIENT', 'NO-EVICT', 'ON'],
      ['SET', 'k', 'v'.repeat(100_000)],
      ['MGET', ...times(200, 'k')],
    );
    assert.ok(bytes > 2 * LIMIT && bytes <= 3 * LIMIT, `${bytes} bytes were built`);
    assert.equal(inside.stats.outputLimitCloses, 1);
  });
});

test('the reply of EXEC stops growing at the limit, and all writes of the transaction are still made', async () => {
  for (const withAnyNode of [withNode, withMember]) {
    await withAnyNode({ clock, maxClientsBytes: LIMIT }, async ({ inside }) => {
      const other = new DirectClient(inside);
      other.send(encodeAll(['SET', '{bar}k', 'v'.repeat(100_000)]));
      const count = ['INCR', '{bar}n'];
      const bytes = builtBytes(inside, ['MULTI'], count, ...times(200, ['GET', '{bar}k']), count, ['EXEC']);
      assert.ok(bytes < 1.1 * LIMIT, `${bytes} bytes were built`);
      assert.equal(other.send(encodeAll(['GET', '{bar}n'])), '$1\r\n2\r\n');
      assert.equal(inside.limits.clientsBytes, 0);
    });
  }
});

test('a client that is closed in the middle of SUBSCRIBE leaves no subscription behind', async () => {
  await withNode({ clock, maxClientsBytes: LIMIT }, async ({ inside }) => {
    builtBytes(inside, ['SUBSCRIBE', ...names(30_000)]);
    builtBytes(inside, ['PSUBSCRIBE', ...names(30_000)]);
    assert.equal(inside.pubsub.channelCount('channel') + inside.pubsub.patternCount, 0);
  });
});

test('a request that waits for the end of a pause counts as memory of its client', async () => {
  await withNode({ clock }, async ({ inside }) => {
    new DirectClient(inside).send(
      encodeAll(['CLIENT', 'PAUSE', '100000', 'WRITE'], ['SET', 'k', 'v'.repeat(MIB)]),
    );
    assert.ok(inside.limits.clientsBytes > MIB);
  });
});

test('CLIENT LIST lists a client once, however often its id is repeated', async () => {
  await withNode({ clock }, async ({ inside }) => {
    const client = new DirectClient(inside);
    const reply = client.send(encodeAll(['CLIENT', 'LIST', 'ID', ...times(100, String(client.session.id))]));
    assert.equal(reply.split(' addr=').length, 2);
  });
});

test('refused replies share one large buffer, instead of leaving one of each size behind', async () => {
  await withNode({ clock, maxClientsBytes: 32 * MIB }, async ({ inside }) => {
    new DirectClient(inside).send(encodeAll(['SET', 'large', 'v'.repeat(100_000)]));
    const allocate = vi.spyOn(Buffer, 'allocUnsafeSlow');
    for (let round = 0; round < 3; round++) {
      builtBytes(inside, ['MGET', ...times(400, 'large')]);
      await undefined;
    }
    assert.equal(allocate.mock.calls.filter(([bytes]) => bytes > 4 * MIB).length, 1);
  });
});
