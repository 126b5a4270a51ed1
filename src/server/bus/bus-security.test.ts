import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { connect as connectTls, createServer as createTlsServer } from 'node:tls';
import { type TestContext, test } from 'vitest';
import { authority, nodeTls, selfSigned } from '../connection/certificates.testkit.js';
import { BusSecurity, type BusSettings } from './bus-security.js';
import { SECRET, type TestBus, TestNet, until } from './buses.testkit.js';

const NEW = 'the next secret of these tests';
const tls = { ...nodeTls, ca: authority };

const secretPasses: readonly BusSettings[] = [
  { secret: SECRET },
  { secret: SECRET, secondarySecret: NEW },
  { secret: NEW, secondarySecret: SECRET },
  { secret: NEW },
];
const tlsPasses: readonly BusSettings[] = (['off', 'accept', 'dial', 'require'] as const).map((busTls) => ({
  secret: SECRET,
  busTls,
  tls,
}));

/** Returns `heard`, or the warning of the dialer. */
async function outcome(a: TestBus, b: TestBus): Promise<string> {
  a.bus.send('b', {});
  await until(() => b.heard.length > 0 || a.told().length > 0);
  return b.heard.length > 0 ? 'heard' : a.told()[0];
}

async function pair(t: TestContext, a: BusSettings, b: BusSettings): Promise<[TestBus, TestBus, TestNet]> {
  const net = new TestNet(t);
  const both = { cluster: 'c1', life: '1-a' };
  return [await net.start('a', { ...a, ...both }), await net.start('b', { ...b, ...both }), net];
}

for (const [what, passes, oldRefused, newRefused] of [
  ['the secret', secretPasses, /different cluster secret.*three passes/, /different cluster secret/],
  ['TLS', tlsPasses, /requires TLS.*set --bus-tls to dial/, /does not accept it; set --bus-tls to accept/],
] as const) {
  test(`${what}: a node is heard unless it dials with what the other does not accept, and then both say why`, async (t) => {
    for (const [i, dialer] of passes.entries()) {
      for (const [k, acceptor] of passes.entries()) {
        const [a, b] = await pair(t, dialer, acceptor);
        const refusal = i < 2 ? k === 3 && oldRefused : k === 0 && newRefused;
        assert.match(await outcome(a, b), refusal || /^heard$/, `from pass ${i} to pass ${k}`);
        if (refusal) await until(() => refusal.test(b.told().join()));
      }
    }
  });

  test(`${what}: no message is lost or reordered during the passes, forwards and backwards`, async (t) => {
    const [a, b, net] = await pair(t, passes[0], passes[0]);
    const { streamed } = b;
    let sent = 0;
    const send = (): void => {
      if (sent - streamed.length > 20) return;
      // Some messages take several turns, so that a change arrives in the middle of one.
      a.streams.send('b', Buffer.from(`${sent}`.padEnd(sent % 10 === 0 ? 600_000 : 4)));
      a.bus.send('b', { n: sent++ });
    };
    for (const pass of [1, 2, 3, 2, 1, 0]) {
      for (const { bus } of [b, a]) {
        const goal = sent + 21;
        await until(() => sent >= goal, send);
        bus.setSecurity(new BusSecurity(passes[pass]));
        net.advance(50);
      }
      const plainConnections = passes[pass].tls !== undefined && pass >= 2 ? 0 : 2;
      const isReplaced = ({ bus: { status } }: TestBus): boolean =>
        status.connections === 2 &&
        status.plainConnections === plainConnections &&
        status.secondarySecretConnections === 0;
      await until(() => isReplaced(a) && isReplaced(b), send);
    }
    await until(() => streamed.length === sent && b.heard.length === sent);
    const numbers = Array.from({ length: sent }, (_, n) => n);
    assert.deepEqual(
      streamed.map((line) => Number(line.slice('a/1-a'.length))),
      numbers,
    );
    assert.deepEqual(
      b.heard,
      numbers.map((n) => `a: {"n":${n}}`),
    );
    assert.deepEqual([...a.told(), ...b.told()], []);
  });

  test(`${what}: the last pass closes the connections of a node that has stayed behind`, async (t) => {
    const [a, b, net] = await pair(t, passes[1], passes[2]);
    await outcome(a, b);
    a.streams.send('b', Buffer.of());
    await until(() => b.bus.status.connections === 2);
    assert.equal(b.bus.status.secondarySecretConnections, passes === secretPasses ? 2 : 0);
    b.bus.setSecurity(new BusSecurity(passes[3]));
    net.advance(50);
    assert.equal(b.bus.status.connections, 0);
    await until(() => a.bus.status.connections === 0);
  });
}

test('with TLS, a message cannot be read on the wire', async (t) => {
  for (const [pass, isReadable] of [
    [1, true],
    [2, false],
  ] as const) {
    const [a, b, net] = await pair(t, tlsPasses[pass], tlsPasses[pass]);
    let seen = '';
    const tap = createServer((socket) => {
      socket.on('data', (chunk) => {
        seen += chunk.toString('latin1');
      });
      socket.pipe(connect(b.port, '127.0.0.1').on('error', ignore)).pipe(socket.on('error', ignore));
    });
    net.addresses.set('b', await listening(t, tap));
    a.bus.send('b', { value: 'confidential' });
    await until(() => b.heard.length > 0);
    assert.equal(seen.includes('confidential'), isReadable);
  }
});

test('a certificate of another authority is refused, and the dialer does not try plain text', async (t) => {
  const [a, b, net] = await pair(t, tlsPasses[2], { ...tlsPasses[1], tls: { ...selfSigned, ca: authority } });
  assert.match(await outcome(a, b), /the TLS handshake failed; .*--tls-ca.*\(self.signed certificate\)/);
  const failures = (): number => b.log.lines.length;
  await until(
    () => failures() >= 3,
    () => {
      a.bus.send('b', {});
      net.advance(50);
    },
  );
  assert.deepEqual(b.heard, []);
});

test('a self-signed certificate for another name works if it is trusted', async (t) => {
  const settings = { ...tlsPasses[3], tls: { ...selfSigned, ca: authority + selfSigned.cert } };
  const [a, b] = await pair(t, settings, settings);
  assert.equal(await outcome(a, b), 'heard');
});

test('a proxy that decrypts the traffic is refused, although its certificate is valid', async (t) => {
  const [a, b, net] = await pair(t, tlsPasses[3], tlsPasses[3]);
  const proxy = createTlsServer(nodeTls, (socket) => {
    const onward = connectTls({ host: '127.0.0.1', port: b.port, ca: authority });
    t.onTestFinished(() => {
      socket.destroy();
    });
    socket.pipe(onward.on('error', ignore)).pipe(socket.on('error', ignore));
  });
  net.addresses.set('b', await listening(t, proxy));
  assert.match(await outcome(a, b), /different cluster secret/);
});

test('a TLS handshake that stalls or is garbage is closed', async (t) => {
  const net = new TestNet(t);
  const b = await net.start('b', tlsPasses[3]);
  for (const bytes of [Buffer.of(0x16, 3, 1), Buffer.alloc(64, 0x16)]) {
    const socket = connect(b.port, '127.0.0.1').on('error', ignore).resume();
    socket.write(bytes);
    await until(
      () => socket.destroyed,
      () => net.advance(50),
    );
  }
  assert.equal(await outcome(await net.start('a', tlsPasses[3]), b), 'heard');
});

async function listening(t: TestContext, server: ReturnType<typeof createServer>): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function ignore(): void {}
