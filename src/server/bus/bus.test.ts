import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { test } from 'vitest';
import { Bus } from './bus.js';
import { BusSecurity } from './bus-security.js';
import { SECRET, TestNet, until, Wire } from './buses.testkit.js';
import { ClusterSecret } from './cluster-secret.js';

test('messages arrive in both directions, whole, in order, with the name of their sender', async (t) => {
  const net = new TestNet(t);
  const [a, b] = [await net.start('a'), await net.start('b')];
  const large = 'x'.repeat(4 * 1024 * 1024);
  for (let i = 0; i < 100; i++) a.bus.send('b', { i });
  b.bus.send('a', { large });
  await until(() => b.heard.length === 100 && a.heard.length === 1);
  assert.deepEqual(
    b.heard,
    Array.from({ length: 100 }, (_, i) => `a: {"i":${i}}`),
  );
  assert.equal(a.heard[0], `b: {"large":"${large}"}`);
  assert.deepEqual([...a.told(), ...b.told()], []);
});

test('a node dialed by its address is then known by its id, and can answer over the same connection', async (t) => {
  const net = new TestNet(t);
  const [a, b] = [await net.start('a'), await net.start('b')];
  net.addresses.clear();
  const wire = await Wire.before(t, b.port);
  a.bus.send(`@${wire.address}`, { is: 'first' });
  await until(() => b.heard.length === 1);
  a.bus.send('b', { is: 'second' });
  a.bus.send(`@${wire.address}`, { is: 'third' });
  await until(() => b.heard.length === 3);
  assert.equal(wire.sockets.length, 2, 'only one connection went through the proxy');
  // b knows the address of a from the handshake only.
  b.bus.send('a', { is: 'answer' });
  await until(() => a.heard.length === 1);
});

test('a connected node that is found at another address keeps its one connection', async (t) => {
  const net = new TestNet(t);
  const [a, b] = [await net.start('a'), await net.start('b')];
  const [first, second] = [await Wire.before(t, b.port), await Wire.before(t, b.port)];
  net.addresses.set('b', first.address);
  a.bus.send('b', { is: 'first' });
  await until(() => b.heard.length === 1);
  a.bus.send(`@${second.address}`, { is: 'second' });
  await until(() => b.heard.length === 2);
  await until(() => first.sockets.every((socket) => socket.destroyed));
  a.bus.send('b', { is: 'third' });
  a.bus.send(`@${second.address}`, { is: 'fourth' });
  await until(() => b.heard.length === 4);
  assert.deepEqual([first.sockets.length, second.sockets.length], [2, 2]);
});

test('a node sends nothing to itself, and does not log that', async (t) => {
  const net = new TestNet(t);
  const [a, b] = [await net.start('a'), await net.start('b')];
  a.bus.send(`@${a.address}`, { to: 'myself' });
  await until(() => a.log.lines.some((line) => line.includes('this node itself')));
  a.bus.send(`@${a.address}`, { to: 'myself' });
  a.bus.send('a', { to: 'myself' });
  a.bus.send('b', { to: 'b' });
  await until(() => b.heard.length === 1);
  assert.deepEqual(a.heard, []);
  assert.deepEqual(a.told(), []);
});

test("a node is reached once its wrong address, which was this node's own, is corrected", async (t) => {
  const net = new TestNet(t);
  const [a, b] = [await net.start('a'), await net.start('b')];
  const { address } = b;
  net.addresses.set('b', a.address);
  a.bus.send('b', { is: 'lost' });
  await until(() => a.log.lines.some((line) => line.includes('this node itself')));
  net.addresses.set('b', address);
  await until(
    () => b.heard.length > 0,
    () => {
      a.bus.send('b', { is: 'heard' });
      net.advance(50);
    },
  );
  assert.deepEqual(a.told(), []);
});

test('a node with two addresses has one connection, whichever is used', async (t) => {
  const net = new TestNet(t);
  const [a, b] = [await net.start('a'), await net.start('b')];
  const wires = [await Wire.before(t, b.port), await Wire.before(t, b.port)] as const;
  let sent = 0;
  for (let round = 0; round < 5; round++) {
    for (const { address } of wires) {
      a.bus.send(`@${address}`, { sent: ++sent });
      await until(() => b.heard.length === sent);
    }
  }
  assert.deepEqual(
    wires.map(({ sockets }) => sockets.length),
    [2, 2],
  );
});

test('a client that sends many kinds of garbage does not fill the log', async (t) => {
  const net = new TestNet(t);
  const b = await net.start('b');
  for (let round = 0; round < 6; round++) {
    const stranger = connect(b.port, '127.0.0.1');
    stranger.on('error', () => {});
    stranger.end(round % 2 === 0 ? 'GET / HTTP/1.1\r\n\r\n' : Buffer.from([0, 0, 0, 2, 99, 1]));
    const isOver = new Promise((resolve) => stranger.once('close', resolve));
    stranger.resume();
    await isOver;
  }
  assert.equal(b.told().length, 2, b.told().join('\n'));
});

const strangers = [
  ['another secret', { secret: 'a secret of another cluster' }, /set the same secret on all nodes/],
  ['no secret', { secret: '' }, /set the same secret on all nodes/],
  ['another cluster', { cluster: 'two' }, /belongs to a different cluster/],
] as const;

for (const [what, form, says] of strangers) {
  test(`${what}: both sides log it once, however often the connection is tried, and no message arrives`, async (t) => {
    const net = new TestNet(t);
    const a = await net.start('a', { cluster: 'one' });
    const b = await net.start('b', form);
    const failures = () => b.log.lines.length;
    for (let round = 0; round < 3; round++) {
      const accepted = await Wire.before(t, b.port);
      net.addresses.set('b', accepted.address);
      a.bus.send('b', { round });
      await until(
        () => accepted.sockets.length > 0 && accepted.sockets.every((socket) => socket.destroyed),
        () => net.advance(50, [a.bus]),
      );
    }
    await until(() => failures() > 0 && a.log.lines.length > 0);
    assert.deepEqual(b.heard, []);
    assert.equal(a.told().length, 1);
    assert.equal(b.told().length, 1);
    assert.match(a.told()[0] ?? '', says);
    assert.match(b.told()[0] ?? '', says);
  });
}

test('neither another node at the expected address nor a copy of this node gets messages', async (t) => {
  const net = new TestNet(t);
  const [a, b, copy] = [await net.start('a'), await net.start('b'), await net.start('a')];
  net.addresses.set('c', b.address);
  a.bus.send('c', {});
  a.bus.send(`@${copy.address}`, {});
  await until(() => a.told().length === 2);
  assert.match(a.told().join('\n'), /no bus connection with c: a different node is at that address now/);
  assert.match(a.told().join('\n'), /two nodes have the same id because a data directory was copied/);
  assert.deepEqual([...b.heard, ...copy.heard], []);
});

test('without a secret the bus listens on loopback only, and a short secret is refused', async (t) => {
  const net = new TestNet(t);
  await net.start('a', { secret: '' });
  const bus = new Bus({
    node: 'b',
    security: new BusSecurity({ secret: '' }),
    random: { uint32: () => 0, below: () => 0 },
    log: { debug() {}, info() {}, warn() {}, error() {} },
    cluster: () => undefined,
    addressOf: () => undefined,
    events: { message() {} },
  });
  await assert.rejects(bus.listen({ host: '0.0.0.0', port: 0, announced: 'b' }), /without a cluster secret/);
  assert.throws(() => new ClusterSecret('too short'), /must have at least 16 characters, but has 9/);
  assert.ok(new ClusterSecret(SECRET).isGiven);
});

test('a restarted node is connected again, and receives no message twice', async (t) => {
  const net = new TestNet(t);
  const a = await net.start('a');
  const first = await net.start('b');
  a.bus.send('b', { to: 'first' });
  await until(() => first.heard.length === 1);
  await first.bus.close();
  await until(() => a.log.lines.length > 0);
  const second = await net.start('b', { port: first.port });
  // A message sent during the wait is sent afterwards.
  a.bus.send('b', { to: 'second' });
  assert.deepEqual(second.heard, []);
  net.advance(200);
  await until(() => second.heard.length === 1);
  assert.deepEqual(second.heard, ['a: {"to":"second"}']);
});

test('a node that returns and connects is dialed at the next tick', async (t) => {
  const net = new TestNet(t);
  const [a, gone] = [await net.start('a'), await net.start('b')];
  await gone.bus.close();
  a.bus.send('b', { is: 'lost' });
  await until(() => a.log.lines.length > 0);
  const b = await net.start('b');
  b.bus.send('a', { is: 'question' });
  await until(() => a.heard.length === 1);
  a.bus.send('b', { is: 'answer' });
  a.bus.tick(0);
  await until(() => b.heard.length === 1);
  assert.deepEqual(b.heard, ['a: {"is":"answer"}']);
});

test('an absent node is dialed at growing intervals, and only while there is something to send', async (t) => {
  const net = new TestNet(t);
  const a = await net.start('a');
  const gone = await net.start('b');
  await gone.bus.close();
  const calls = () => a.log.lines.length;
  const waits: number[] = [];
  for (let i = 1; i <= 8; i++) {
    a.bus.send('b', { i });
    let waitedMs = 0;
    await until(
      () => calls() === i,
      () => {
        // Only while it waits: a dial takes turns of the event loop, not time.
        net.advance(50);
        waitedMs += 50;
      },
    );
    waits.push(waitedMs);
  }
  const before = calls();
  net.advance(60_000);
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(calls(), before);
  assert.ok((waits.at(-1) as number) > (waits[1] as number), waits.join());
  assert.equal(a.bus['shared'].bytes, 0);
});

test('a node that does not read does not delay others, and its queue drops the oldest messages', async (t) => {
  const net = new TestNet(t);
  const [a, b, slow] = [await net.start('a'), await net.start('b'), await net.start('slow')];
  const wire = await Wire.before(t, slow.port);
  net.addresses.set('slow', wire.address);
  a.bus.send('slow', { i: -1 });
  await until(() => slow.heard.length === 1);
  wire.hold();
  const padding = 'x'.repeat(1024 * 1024);
  let most = 0;
  for (let i = 0; i < 100; i++) {
    a.bus.send('slow', { i, padding });
    most = Math.max(most, a.bus['shared'].bytes);
  }
  a.bus.send('b', { is: 'prompt' });
  await until(() => b.heard.length === 1);
  assert.ok(most > 8 * 1024 * 1024 && most <= 16 * 1024 * 1024, `${most} bytes were waiting`);
  wire.isHeld = false;
  for (const socket of wire.sockets) socket.resume();
  await until(() => slow.heard.at(-1)?.startsWith('a: {"i":99,') ?? false);
  const numbers = slow.heard.map((line) => Number(/"i":(-?\d+)/.exec(line)?.[1]));
  assert.deepEqual(
    numbers,
    numbers.toSorted((x, y) => x - y),
  );
  assert.ok(numbers.length < 60, `${numbers.length} messages arrived`);
});

test('both sides notice a half-open connection; an idle connection is kept', async (t) => {
  const net = new TestNet(t);
  const [a, b] = [await net.start('a'), await net.start('b')];
  const wire = await Wire.before(t, b.port);
  net.addresses.set('b', wire.address);
  a.bus.send('b', { is: 'first' });
  await until(() => b.heard.length === 1);
  for (let second = 0; second < 20; second++) {
    net.advance(1000);
    // What both sent in this second arrives.
    for (let i = 0; i < 50; i++) await new Promise((resolve) => setImmediate(resolve));
  }
  a.bus.send('b', { is: 'second' });
  await until(() => b.heard.length === 2);
  assert.equal(wire.sockets.length, 2, 'the idle connection is still the same');
  wire.hold();
  net.advance(6000);
  const isSilent = (line: string): boolean => line.includes('silent for too long');
  assert.ok(a.log.lines.some(isSilent) && b.log.lines.some(isSilent));
});

test('if the port is in use for a moment, the bus waits for it', async (t) => {
  const other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  const { port } = other.address() as AddressInfo;
  const started = new TestNet(t).start('a', { port });
  // The first attempt fails before this.
  setTimeout(() => other.close(), 20);
  assert.equal((await started).port, port);
});
