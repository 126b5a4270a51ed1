import assert from 'node:assert/strict';
import { test } from 'vitest';
import { PrimaryEndpoint } from './dns-failover.js';
import { eventually, type FakePeer, GREETING } from './fake-server.testkit.js';
import { type Stage, withConnection } from './staged-connection.testkit.js';

const READONLY = "READONLY You can't write against a read only replica.";
/** A generator that always picks the longest delay. */
const random = { uint32: () => 2 ** 32 - 1, below: () => 0 };

/** Answers the next handshake with this role and mode. */
async function acceptHandshake({ server }: Stage, role = 'master', mode = 'standalone'): Promise<FakePeer> {
  const peer = await server.peer();
  for (let i = 0; i < 3; i++) await peer.request();
  const greeting = GREETING.replace('$6\r\nmaster', `$${role.length}\r\n${role}`);
  peer.write(`${greeting.replace('$10\r\nstandalone', `$${mode.length}\r\n${mode}`)}+OK\r\n+OK\r\n`);
  return peer;
}

/** Sends a write, and makes the server answer it with an error. */
async function refused({ connection }: Stage, peer: FakePeer, reply = READONLY): Promise<void> {
  const call = assert.rejects(connection.call(['DEL', 'k']), { reply, retryable: true, mayHaveRun: false });
  await peer.request();
  peer.write(`-${reply}\r\n`);
  await call;
}

/** Waits for the loss of the connection, and lets the client reconnect. */
async function waitForRetry({ connection, time }: Stage): Promise<void> {
  await eventually(() => connection.state === 'waiting', 'the connection was left');
  time.advance(50);
}

test('reconnects after an error reply that only replicas send', async () => {
  const wrapped =
    "ERR Error running script (call to f_50142d1548e23223a2ffd158022e90f843339e5f): @user_script:1: @user_script: 1: -READONLY You can't write against a read only replica.";
  const inScript = `${READONLY} script: 50142d1548e23223a2ffd158022e90f843339e5f, on @user_script:1.`;
  const down = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.";
  for (const reply of [READONLY, inScript, wrapped, down]) {
    await withConnection({ endpoint: new PrimaryEndpoint(random) }, async (stage) => {
      const { connection, events } = stage;
      connection.connect();
      const old = await acceptHandshake(stage);
      await connection.ready();
      await refused(stage, old, reply);
      await waitForRetry(stage);
      await acceptHandshake(stage);
      await connection.ready();
      const [, broken] = events;
      assert.ok(broken.kind === 'broken' && broken.error.code === 'CONNECTION_LOST' && broken.wasReady);
      assert.match(broken.error.message, /is not the current primary.* use the address/);
    });
  }
});

test('reconnects even if that error arrives after its call has timed out', async () => {
  await withConnection({ endpoint: new PrimaryEndpoint(random), maxSilenceMs: 5_000 }, async (stage) => {
    const { connection, time } = stage;
    connection.connect();
    const peer = await acceptHandshake(stage);
    await connection.ready();
    const call = assert.rejects(connection.call(['DEL', 'k']), { code: 'DEADLINE' });
    await peer.request();
    time.advance(500);
    await call;
    peer.write(`-${READONLY}\r\n`);
    await waitForRetry(stage);
  });
});

for (const [first, longestMs] of [
  ['master', 4_000],
  ['replica', 25_000],
] as const) {
  test(`stays on a replica twice as long each time, if the address first led to a ${first}`, async () => {
    await withConnection({ endpoint: new PrimaryEndpoint(random) }, async (stage) => {
      const { connection, time } = stage;
      connection.connect();
      let peer = await acceptHandshake(stage, first);
      await connection.ready();
      await refused(stage, peer);
      for (const doubledMs of [250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000]) {
        const stayMs = Math.min(doubledMs, longestMs);
        await waitForRetry(stage);
        peer = await acceptHandshake(stage, 'replica');
        await connection.ready();
        time.advance(stayMs - 51);
        await refused(stage, peer);
        assert.equal(connection.state, 'ready', `it stays for ${stayMs} ms`);
        time.advance(1);
        await refused(stage, peer);
      }
      await waitForRetry(stage);
    });
  });
}

test('makes the other connections reconnect once, when one of them has found the new primary', async () => {
  const endpoint = new PrimaryEndpoint(random);
  await withConnection({ endpoint }, async (writer) => {
    await withConnection({ endpoint }, async (listener) => {
      const all = [writer, listener];
      for (const stage of all) stage.connection.connect();
      const [old] = await Promise.all(all.map((stage) => acceptHandshake(stage)));
      await Promise.all(all.map(({ connection }) => connection.ready()));
      await refused(writer, old);
      await waitForRetry(writer);
      const replica = await acceptHandshake(writer, 'replica');
      await writer.connection.ready();
      assert.equal(listener.connection.state, 'ready', 'there is no better server yet');
      writer.time.advance(250);
      await refused(writer, replica);
      await waitForRetry(writer);
      await acceptHandshake(writer);
      await writer.connection.ready();
      await waitForRetry(listener);
      await acceptHandshake(listener);
      await listener.connection.ready();
      assert.equal(writer.connection.state, 'ready');
    });
  });
});

test('makes the other connections follow one that has moved without a rejected write', async () => {
  const endpoint = new PrimaryEndpoint(random);
  await withConnection({ endpoint }, (reader) =>
    withConnection({ endpoint }, (listener) =>
      withConnection({}, async (sample) => {
        const all = [reader, listener, sample];
        for (const stage of all) stage.connection.connect();
        await Promise.all(all.map((stage) => acceptHandshake(stage)));
        await Promise.all(all.map(({ connection }) => connection.ready()));
        reader.connection.replaceWith(sample.connection);
        await waitForRetry(listener);
        assert.equal(reader.connection.state, 'ready');
      }),
    ),
  );
});

test('discards a connection that was opened before the new primary was found', async () => {
  const endpoint = new PrimaryEndpoint(random);
  await withConnection({ endpoint }, async (writer) => {
    await withConnection({ endpoint }, async (listener) => {
      writer.connection.connect();
      const old = await acceptHandshake(writer);
      await writer.connection.ready();
      listener.connection.connect();
      const early = await listener.server.peer();
      await refused(writer, old);
      await waitForRetry(writer);
      await acceptHandshake(writer);
      await writer.connection.ready();
      await early.greet();
      await waitForRetry(listener);
      assert.deepEqual(
        listener.events.map(({ kind }) => kind),
        ['broken'],
        'it was never ready there',
      );
      await acceptHandshake(listener);
      await listener.connection.ready();
      assert.equal(writer.connection.state, 'ready');
    });
  });
});

test('does not reconnect after rejected writes in a cluster, or without an endpoint', async () => {
  for (const [mode, options] of [
    ['cluster', { endpoint: new PrimaryEndpoint(random) }],
    ['standalone', {}],
  ] as const) {
    await withConnection(options, async (stage) => {
      const { connection } = stage;
      connection.connect();
      const peer = await acceptHandshake(stage, 'replica', mode);
      await connection.ready();
      await refused(stage, peer);
      await refused(stage, peer);
      assert.equal(connection.state, 'ready');
    });
  }
});
