import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually, type FakePeer, FakeServer, ManualTime } from '../connection/fake-server.testkit.js';
import { code } from '../connection/staged-connection.testkit.js';
import { returnAnswer } from '../drivers/engine.js';
import { NuthatchDriver } from '../drivers/nuthatch/nuthatch-driver.js';
import { recordingListener } from '../drivers/recording-listener.testkit.js';
import { jsonSerializer } from '../values/serializer.js';
import { circuitDefaults } from './circuit-breaker.pure.js';
import { fixedSource } from './engine-source.js';
import { ServerNode } from './server-node.js';

const { maxFailuresInRow, firstPauseMs } = circuitDefaults;
/** Makes every wait with jitter as long as it can be. */
const random = { uint32: () => 2 ** 32 - 1, below: () => 0 };
const MISS = '*1\r\n$4\r\nmiss\r\n';
const PAYLOAD = { data: '1', ttlMs: 1_000, freshMs: 500, loadMs: 0, isAbsent: false };

interface Stage {
  readonly engine: ServerNode;
  readonly peer: FakePeer;
  readonly server: FakeServer;
  readonly time: ManualTime;
}

async function withNode(body: (stage: Stage) => Promise<void>): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const options = { serializer: jsonSerializer, leaseMs: 5_000 };
  const engine = new ServerNode(
    // The connection tolerates a long silence, so that calls end by their deadline and not by a reconnect.
    (host) =>
      fixedSource(
        new NuthatchDriver({ port: server.port, time, random, maxSilenceMs: 60_000 }, options, host),
      ),
    recordingListener([]),
    { time, random },
  );
  try {
    const peer = await server.peer();
    await peer.greet(1);
    await engine.ready();
    await body({ engine, peer, server, time });
  } finally {
    engine.close();
    await server.stop();
  }
}

/** Sends reads that get no answer until the circuit breaker opens. */
async function letItOpen({ engine, peer, time }: Stage): Promise<void> {
  for (let i = 0; i < maxFailuresInRow; i++) {
    const read = assert.rejects(engine.read('k', 'look', 100, returnAnswer), code('DEADLINE'));
    await peer.request();
    time.advance(120);
    await read;
  }
  assert.equal(engine.circuit, 'open');
}

test('the first calls wait for a connection until their deadline, and fail when the engine is closed', async () => {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const options = { serializer: jsonSerializer, leaseMs: 5_000 };
  const start = () =>
    new ServerNode(
      (host) => fixedSource(new NuthatchDriver({ port: server.port, time, random }, options, host)),
      recordingListener([]),
      { time, random },
    );
  const [engine, closed] = [start(), start()];
  const ended = assert.rejects(closed.remove('k', 5_000), code('CLOSED'));
  closed.close();
  await ended;
  const stored = engine.put('k', PAYLOAD, 1_000);
  const peer = await server.peer();
  time.advance(999);
  await peer.greet(1);
  assert.equal((await peer.request())[0], 'LEASE.FILL');
  peer.write('+OK\r\n');
  await stored;
  engine.close();
  await server.stop();
});

test('an open circuit breaker rejects reads, fills and renewals at once, but still sends writes and invalidations', async () => {
  await withNode(async (stage) => {
    const { engine, peer } = stage;
    await letItOpen(stage);
    const refused: readonly (() => Promise<unknown>)[] = [
      () => engine.read('k', 'lease', 100, returnAnswer),
      () => engine.fill('k', 'token', PAYLOAD, 100),
      () => engine.renew('k', 'token', 100),
    ];
    for (const call of refused) {
      await assert.rejects(call(), (error: Error & { retryable: boolean; mayHaveRun: boolean }) => {
        assert.deepEqual([error.retryable, error.mayHaveRun], [true, false]);
        assert.match(
          error.message,
          /^The circuit breaker is open, because nuthatch at 127\.0\.0\.1:\d+ has not/,
        );
        return code('NODE_DOWN')(error);
      });
    }
    assert.equal(peer.unread, 0);
    const urgent: readonly [string, () => Promise<unknown>][] = [
      ['LEASE.FILL', () => engine.put('k', PAYLOAD, 1_000)],
      // If this were not sent, other readers would wait until the load lease expires.
      ['LEASE.FAIL', () => engine.fail('k', 'token', '', 0, 1_000)],
      ['UNLINK', () => engine.remove('k', 1_000)],
      ['LEASE.EXPIRE', () => engine.markStale('k', 1_000)],
      ['LEASE.GET', () => engine.beginWrite('k', 1_000)],
      ['LEASE.VOID', () => engine.clear('k', 1_000)],
    ];
    for (const [name, call] of urgent) {
      call().catch(() => {});
      assert.equal((await peer.request())[0], name);
    }
  });
});

test('after the pause one call is let through as a trial, and its answer closes the circuit breaker', async () => {
  await withNode(async (stage) => {
    const { engine, peer, time } = stage;
    await letItOpen(stage);
    time.advance(firstPauseMs + 1);
    const probe = engine.read('probe', 'look', 100, returnAnswer);
    await assert.rejects(engine.read('other', 'look', 100, returnAnswer), code('NODE_DOWN'));
    assert.deepEqual(await peer.request(), ['LEASE.GET', 'probe', 'NOLEASE']);
    peer.write(MISS.repeat(maxFailuresInRow + 1));
    assert.equal((await probe).status, 'miss');
    assert.equal(engine.circuit, 'closed');
    const next = engine.read('next', 'look', 100, returnAnswer);
    await peer.request();
    peer.write(MISS);
    await next;
  });
});

test('an answer to an invalidation ends the pause, and so does a new connection', async () => {
  await withNode(async (stage) => {
    const { engine, peer, server, time } = stage;
    await letItOpen(stage);
    const removed = engine.remove('k', 1_000);
    await peer.request();
    peer.write(`${MISS.repeat(maxFailuresInRow)}:1\r\n`);
    await removed;
    const probe = assert.rejects(engine.read('k', 'look', 100, returnAnswer), code('CONNECTION_LOST'));
    await peer.request();
    peer.close();
    await probe;
    assert.equal(engine.circuit, 'open');
    await assert.rejects(engine.read('k', 'look', 100, returnAnswer), code('NODE_DOWN'));
    time.advance(50);
    const again = await server.peer();
    await again.greet(1);
    await engine.ready();
    const second = engine.read('k', 'look', 100, returnAnswer);
    await again.request();
    again.write(MISS);
    await second;
    assert.equal(engine.circuit, 'closed');
  });
});

test('the answer to a read that was sent before the circuit breaker opened does not close it', async () => {
  await withNode(async (stage) => {
    const { engine, peer, time } = stage;
    const early = engine.read('early', 'look', 60_000, returnAnswer);
    await peer.request();
    await letItOpen(stage);
    time.advance(firstPauseMs + 1);
    const probe = engine.read('probe', 'look', 100, returnAnswer);
    await peer.request();
    assert.equal(engine.circuit, 'half-open');
    peer.write(MISS);
    assert.equal((await early).status, 'miss');
    assert.equal(engine.circuit, 'half-open', 'it was not the probe');
    peer.write(MISS.repeat(maxFailuresInRow + 1));
    await probe;
    assert.equal(engine.circuit, 'closed');
  });
});

test('an error reply counts as an answer', async () => {
  await withNode(async ({ engine, peer }) => {
    for (let i = 0; i < 3 * maxFailuresInRow; i++) {
      const read = assert.rejects(engine.read('k', 'look', 100, returnAnswer), code('REPLY'));
      await peer.request();
      peer.write('-OOM command not allowed\r\n');
      await read;
    }
    assert.equal(engine.circuit, 'closed');
  });
});

test('a call that fails before it is sent counts as neither a success nor a failure', async () => {
  await withNode(async (stage) => {
    const { engine, peer, time } = stage;
    await letItOpen(stage);
    const tooLarge = 'k'.repeat(65 * 2 ** 20);
    await assert.rejects(engine.remove(tooLarge, 100), code('TOO_LARGE'));
    await assert.rejects(engine.read('k', 'look', 100, returnAnswer), code('NODE_DOWN'), 'its pause goes on');
    time.advance(firstPauseMs + 1);
    await assert.rejects(engine.read(tooLarge, 'look', 100, returnAnswer), code('TOO_LARGE'));
    assert.equal(engine.circuit, 'half-open');
    time.advance(circuitDefaults.probeMs);
    const probe = engine.read('probe', 'look', 100, returnAnswer);
    assert.deepEqual(await peer.request(), ['LEASE.GET', 'probe', 'NOLEASE']);
    peer.write(MISS.repeat(maxFailuresInRow + 1));
    await probe;
    assert.equal(engine.circuit, 'closed');
  });
});

test('the circuit breaker closes by itself if the server recovers while the application is idle', async () => {
  await withNode(async (stage) => {
    const { engine, peer, time } = stage;
    await letItOpen(stage);
    peer.write(MISS.repeat(maxFailuresInRow));
    time.advance(1_000);
    assert.deepEqual(await peer.request(), ['LEASE.GET', 'k', 'NOLEASE', 'QUIET']);
    peer.write(MISS);
    await eventually(() => engine.circuit === 'closed', 'the circuit closes');
  });
});
