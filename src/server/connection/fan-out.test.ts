/** The memory that it takes to write to many clients at once. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { DirectClient, encodeAll } from '../dispatch/direct-client.testkit.js';
import type { NodeRuntime } from '../node-runtime.js';
import { withNode } from '../test-client.testkit.js';

const MIB = 2 ** 20;
const LONG = 'x'.repeat(50_000);
/** The clock is stopped, so that no client has to wait for its next turn on a busy machine. */
const clock = { wallMs: () => 1_800_000_000_000, monotonicMs: () => 0 };

type Command = readonly string[];

/** What each receiver sends first, and the command that then writes `text` to all of them. */
const kinds: Readonly<Record<string, (text: string) => readonly [join: Command[], cause: Command]>> = {
  messages: (text) => [[['SUBSCRIBE', 'c']], ['PUBLISH', 'c', text]],
  notifications: (text) => [[['SUBSCRIBE', '__keyevent@0__:set']], ['SET', text, 'v']],
  invalidations: (text) => [
    [
      ['HELLO', '3'],
      ['CLIENT', 'TRACKING', 'ON', 'BCAST'],
    ],
    ['SET', text, 'v'],
  ],
  'lines of MONITOR': (text) => [[['MONITOR']], ['ECHO', text]],
  'replies to clients that wait for a load': (text) => [
    [['LEASE.GET', 'loaded', 'WAIT', '60000']],
    ['LEASE.FILL', 'loaded', 'TOKEN', text],
  ],
};

function receivers(node: NodeRuntime, count: number, join: readonly Command[]): DirectClient[] {
  const clients = Array.from({ length: count }, () => new DirectClient(node));
  for (const client of clients) client.send(encodeAll(...join));
  for (const client of clients) client.takeWrites();
  return clients;
}

/** Returns a function that tells the most memory that the clients' buffers have taken together, at any write. */
function watchBuffers(clients: readonly DirectClient[]): () => number {
  let mostBytes = 0;
  for (const { session } of clients) {
    const { write } = session.wire;
    session.wire.write = (bytes) => {
      const all = clients.reduce((sum, client) => sum + client.session.out.block.bytes.length, 0);
      mostBytes = Math.max(mostBytes, all);
      return write(bytes);
    };
  }
  return () => mostBytes;
}

for (const [name, kind] of Object.entries(kinds)) {
  for (const [length, text, maxBytes] of [
    ['short', 'news', MIB / 4],
    ['long', LONG, 8 * MIB],
  ] as const) {
    test(`${length} ${name} take little memory, and each client gets them once`, () =>
      withNode({ clock }, async ({ inside }) => {
        const [join, cause] = kind(text);
        const sender = new DirectClient(inside);
        sender.send(encodeAll(['CONFIG', 'SET', 'notify-keyspace-events', 'E$']));
        const lease = sender.send(encodeAll(['LEASE.GET', 'loaded']));
        const [, , , , token] = lease.split('\r\n');
        const clients = receivers(inside, 400, join);
        const mostBytes = watchBuffers(clients);
        sender.send(encodeAll(cause.map((word) => (word === 'TOKEN' ? token : word))));
        // Notifications are published in a microtask.
        await Promise.resolve();
        for (const client of clients) assert.equal(client.takeWrites().join('').split(text).length, 2);
        assert.ok(mostBytes() <= maxBytes, `the buffers took ${mostBytes()} bytes`);
      }));
  }
}

test('a short message that the kernel has not taken, as with TLS, counts with its buffers', () =>
  withNode({ clock }, async ({ inside }) => {
    const clients = receivers(inside, 400, [['SUBSCRIBE', 'c']]);
    const before = inside.limits.clientsBytes;
    for (const client of clients) client.takes = false;
    new DirectClient(inside).send(encodeAll(['PUBLISH', 'c', 'hi']));
    const counted = inside.limits.clientsBytes - before;
    const held = clients.reduce(
      (sum, { session }) => sum + session.inFlight.bytes.length + session.out.block.bytes.length,
      0,
    );
    assert.ok(held <= counted && counted < MIB, `${held} bytes are held, and ${counted} are counted`);
  }));

test('INFO counts the connections themselves, and the buffers that are kept for reuse', () =>
  withNode({ clock }, async ({ inside }) => {
    const client = new DirectClient(inside);
    const counted = (): number => Number(/mem_connections:(\d+)/.exec(client.send('INFO memory\r\n'))?.[1]);
    receivers(inside, 400, [['SUBSCRIBE', 'c']]);
    const idle = counted();
    assert.ok(idle >= 400 * 8192, `${idle} bytes are counted`);
    client.send(encodeAll(['PUBLISH', 'c', LONG]));
    assert.ok(counted() - idle > 2 * MIB && counted() - idle <= 8 * MIB);
  }));

test('messages that are sent early stay in order, and never split the reply of their sender', () =>
  withNode({ clock }, async ({ inside }) => {
    const subscribe = [
      ['HELLO', '3'],
      ['SUBSCRIBE', 'c'],
    ];
    const [sender, ...others] = receivers(inside, 100, subscribe);
    const texts = ['1', LONG, '2', `${LONG}!`, '3'];
    const messages = texts.map((text) => `>${encodeAll(['message', 'c', text]).slice(1)}`).join('');
    const output = sender.send(
      encodeAll(['MULTI'], ...texts.map((text) => ['PUBLISH', 'c', text]), ['EXEC']),
    );
    assert.ok(output === `+OK\r\n${'+QUEUED\r\n'.repeat(5)}*5\r\n${':100\r\n'.repeat(5)}${messages}`);
    for (const client of others) assert.ok(client.takeWrites().join('') === messages);
  }));

test('if a client is closed during its command, the rest of its reply reaches nobody else', () =>
  withNode({ clock }, async ({ inside }) => {
    const [closed, other] = [new DirectClient(inside), new DirectClient(inside)];
    const out = inside.outbox.push(closed.session);
    inside.sessions.close(closed.session);
    out.bulkText('secret');
    assert.equal(other.send(encodeAll(['PING'])), '+PONG\r\n');
  }));
