import assert from 'node:assert/strict';
import { type TestContext, test } from 'vitest';
import { MAX_EVENT_MS } from '../dispatch/time-limit.js';
import { type BusForm, type TestBus, TestNet, until, Wire } from './buses.testkit.js';

const MIB = 1024 * 1024;

async function pair(t: TestContext, form: BusForm = {}): Promise<[TestBus, TestBus, TestNet]> {
  const net = new TestNet(t);
  const cluster = 'c1';
  return [
    await net.start('a', { cluster, life: '3-c' }),
    await net.start('b', { cluster, life: '1-a', ...form }),
    net,
  ];
}

const say = ({ streams }: TestBus, text: string, to = 'b'): void => streams.send(to, Buffer.from(text));

test('messages of any size arrive in order over one stream, with the incarnation of their sender', async (t) => {
  const [a, b] = await pair(t);
  const texts = ['1', '', 'x'.repeat(4095), 'y'.repeat(4096), 'z'.repeat(5 * MIB), '2'];
  for (const text of texts) say(a, text);
  await until(() => b.streamed.length === texts.length);
  assert.ok(b.streamed.every((line, i) => line === `a/3-c ${texts[i]}`));
  assert.equal(b.bus.status.connections, 1);
  await until(() => a.settled.length === texts.length);
  assert.ok(a.settled.every((isSent) => isSent));
});

test('a lost stream is opened again after a pause; messages sent in between are lost', async (t) => {
  const [a, b, net] = await pair(t);
  const wire = await Wire.before(t, b.streamPort);
  net.streamAddresses.set('b', wire.address);
  say(a, '1');
  await until(() => b.streamed.length === 1);
  for (const socket of wire.sockets) socket.destroy();
  await until(() => a.bus.status.connections === 0);
  say(a, '2');
  net.advance(200);
  say(a, '3');
  await until(() => b.streamed.length === 2);
  assert.deepEqual(b.streamed, ['a/3-c 1', 'a/3-c 3']);
  assert.deepEqual(a.settled, [true, false, true]);
});

test('a node that returns and opens a stream is answered without a pause', async (t) => {
  const [a, b, net] = await pair(t);
  net.streamAddresses.delete('b');
  say(a, 'lost');
  net.streamAddresses.set('b', `127.0.0.1:${b.streamPort}`);
  say(b, 'question', 'a');
  await until(() => a.streamed.length === 1);
  say(a, 'answer');
  await until(() => b.streamed.length === 1);
  assert.deepEqual(b.streamed, ['a/3-c answer']);
});

test('if a node does not read, new messages are dropped, and each message is reported once', async (t) => {
  const [a, b, net] = await pair(t);
  const wire = await Wire.before(t, b.streamPort);
  net.streamAddresses.set('b', wire.address);
  say(a, '1');
  await until(() => b.streamed.length === 1);
  wire.hold();
  for (let i = 0; i < 40; i++) say(a, 'x'.repeat(MIB));
  const unsent = 41 - a.settled.length;
  assert.ok(unsent >= 8 && unsent <= 10 && a.settled.includes(false), `${unsent} messages wait`);
  for (const socket of wire.sockets) socket.destroy();
  await until(() => a.settled.length === 41);
});

test('a new stream from a node replaces its older one', async (t) => {
  const [a, b, net] = await pair(t);
  say(a, 'old');
  await until(() => b.streamed.length === 1);
  say(await net.start('a', { cluster: 'c1', life: '4-d' }), 'new');
  await until(() => b.streamed.length === 2 && a.bus.status.connections === 0);
  assert.deepEqual(b.streamed, ['a/3-c old', 'a/4-d new']);
});

test('a stream of another cluster or without an incarnation is refused', async (t) => {
  const [a, b, net] = await pair(t, { cluster: 'c2' });
  say(a, '1');
  say(await net.start('c', { cluster: 'c2' }), '2');
  await until(() => b.told().length === 2);
  assert.match(
    b.told().toSorted().join(),
    /a different cluster.*without a valid incarnation|incarnation.*cluster/,
  );
  assert.deepEqual(b.streamed, []);
});

test('an idle stream is closed', async (t) => {
  const [a, b, net] = await pair(t);
  say(a, '1');
  await until(() => b.streamed.length === 1);
  for (let ms = 0; ms <= 30_000; ms += 50) a.streams.tick(ms);
  await until(() => b.bus.status.connections === 0);
  say(a, '2');
  net.advance(50);
  await until(() => b.streamed.length === 2);
});

test('a stream outlasts a blocked thread, but not a node that has fallen silent on the other bus', async (t) => {
  const [a, b, net] = await pair(t);
  say(a, 'one');
  await until(() => b.streamed.length === 1);
  b.bus.closeSilentStreams('a');
  net.advance(MAX_EVENT_MS, [b.bus]);
  assert.equal(b.bus.status.connections, 1);
  b.bus.closeSilentStreams('a');
  assert.equal(b.bus.status.connections, 0);
});

test('a message that keeps arriving is reported as progress, and its stream does not count as silent', async (t) => {
  const [a, b, net] = await pair(t);
  let rest: Buffer | undefined;
  const wire = await Wire.before(t, b.streamPort, (frame) => {
    if (frame.length > 10_000) rest = frame;
    return rest === undefined ? [frame] : [];
  });
  net.streamAddresses.set('b', wire.address);
  say(a, 'x'.repeat(10_000));
  await until(() => rest !== undefined);
  for (let second = 0; second < 10; second++) {
    wire.sockets[1].write((rest as Buffer).subarray(1000 * second, 1000 * (second + 1)));
    await until(
      () => b.arriving.length > second,
      () => b.streams.tick(0),
    );
    net.advance(1000, [b.bus]);
  }
  wire.sockets[1].write((rest as Buffer).subarray(10_000));
  await until(() => b.streamed.length === 1);
  assert.equal(b.arriving.length, 10);
});
