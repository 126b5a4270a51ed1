import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Interest } from '../../changes/change-stream.js';
import { ALL_VALUES } from '../../changes/interest.testkit.js';
import type { Connection } from '../../connection/connection.js';
import { eventually, type FakePeer, FakeServer, ManualTime } from '../../connection/fake-server.testkit.js';
import { jsonSerializer } from '../../values/serializer.js';
import { recordingListener } from '../recording-listener.testkit.js';
import { connectRedis } from './connect-redis.js';
import { invalidate, SWAPS, tracked } from './redis-driver.testkit.js';

const PUSH = invalidate('k');
const CONFIRMED: Interest = { ...ALL_VALUES, trustsPushes: false };

interface Stage {
  readonly connection: Connection;
  readonly peer: FakePeer;
  readonly time: ManualTime;
  readonly told: string[];
  /** The `sinceMs` of each call of `onTrusted`. */
  readonly sinceMs: number[];
}

/** Runs `body` with a Redis driver whose fake server has accepted CLIENT TRACKING. */
async function withStream(near: Interest | undefined, body: (stage: Stage) => Promise<void>): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const told: string[] = [];
  const sinceMs: number[] = [];
  const listener = {
    ...recordingListener(told, sinceMs),
    onUntracked: (key: string) => told.push(`untracked ${key}`),
  };
  const options = { serializer: jsonSerializer, leaseMs: 5_000, keepAfterFailover: true, near, node: 3 };
  const info = { name: 'valkey 8.1.0', isDirect: true };
  const { driver, connection } = connectRedis({ port: server.port, time }, options, listener, info);
  try {
    const peer = await server.peer();
    const tracksAll = near?.trustsPushes === true;
    await peer.greet();
    await tracked(peer, tracksAll);
    await eventually(() => connection.pendingCalls === 0, 'the replies were read');
    assert.deepEqual(told.splice(0), ['reachable 3']);
    assert.deepEqual(sinceMs.splice(0), tracksAll ? [time.now()] : []);
    await body({ connection, peer, time, told, sinceMs });
  } finally {
    driver.close();
    await server.stop();
  }
}

/** Advances the time to the next heartbeat, and replies to it. */
async function beat({ peer, time, sinceMs }: Stage, answer: string, asked = SWAPS): Promise<void> {
  time.advance(250);
  const sentMs = time.now();
  assert.deepEqual(await peer.request(), asked);
  peer.write(answer);
  await eventually(() => sinceMs.length > 0, 'the answer was read');
  assert.deepEqual(sinceMs.splice(0), [sentMs]);
}

test('a node is reported as untrusted once after 1 s of silence, before the connection counts as broken', async () => {
  await withStream(ALL_VALUES, async ({ peer, time, told }) => {
    time.advance(250);
    assert.deepEqual(await peer.request(), SWAPS);
    time.advance(749);
    assert.deepEqual(told, []);
    time.advance(1);
    assert.deepEqual(told, ['untrusted 3']);
    time.advance(200);
    assert.deepEqual(told, ['untrusted 3'], 'once');
    time.advance(100);
    assert.deepEqual(told, ['untrusted 3', 'untrusted 3', 'unreachable 3'], 'the connection is dropped');
  });
});

test('a node that replies is trusted as of the time when the heartbeat was sent, and gets another one a beat later', async () => {
  await withStream(ALL_VALUES, async ({ peer, time, told, sinceMs }) => {
    for (let pushes = 1; pushes <= 12; pushes++) {
      time.advance(250);
      const sentMs = time.now();
      assert.deepEqual(await peer.request(), SWAPS);
      // This reply arrives just in time.
      if (pushes % 3 === 0) time.advance(500);
      peer.write(`${PUSH}:${pushes}\r\n`);
      await eventually(() => sinceMs.length > 0, 'the answer was read');
      assert.deepEqual(told.splice(0), ['invalidated k of 3']);
      assert.deepEqual(sinceMs.splice(0), [sentMs]);
    }
  });
});

test('a node that refuses the command receives PING instead, and its silence is still detected', async () => {
  await withStream(ALL_VALUES, async (stage) => {
    const { peer, time, told } = stage;
    await beat(stage, `${PUSH}-ERR unknown command 'LATENCY', with args beginning with: \r\n`);
    for (let i = 0; i < 8; i++) await beat(stage, `${PUSH}+PONG\r\n`, ['PING']);
    assert.deepEqual(told.splice(0), Array(9).fill('invalidated k of 3'));
    time.advance(250);
    assert.deepEqual(await peer.request(), ['PING']);
    time.advance(500);
    assert.deepEqual(told, []);
    time.advance(250);
    assert.deepEqual(told, ['untrusted 3'], 'one second after the last heartbeat that was answered');
  });
});

test('replies to earlier commands do not hide an unanswered heartbeat, since pushes behind them may be delayed too', async () => {
  await withStream(ALL_VALUES, async ({ connection, peer, time, told, sinceMs }) => {
    const read = connection.call(['GET', 'k'], { deadlineMs: 10_000 });
    assert.deepEqual(await peer.request(), ['GET', 'k']);
    time.advance(250);
    assert.deepEqual(await peer.request(), SWAPS);
    time.advance(500);
    peer.write('_\r\n');
    assert.equal(await read, null);
    time.advance(250);
    assert.deepEqual(told.splice(0), ['untrusted 3']);
    peer.write(`${PUSH}:1\r\n`);
    await eventually(() => sinceMs.length === 1, 'it was answered');
    assert.deepEqual(told.splice(0), ['invalidated k of 3']);
    time.advance(250);
    assert.deepEqual(await peer.request(), SWAPS, 'the heartbeat continues');
    assert.deepEqual(told.splice(0), ['untrusted 3'], 'the answered heartbeat is a second old by now');
    time.advance(750);
    assert.deepEqual(told.splice(0), [], 'the node is still untrusted');
  });
});

test('a heartbeat reply that arrives after the lapse does not make the node trusted', async () => {
  await withStream(ALL_VALUES, async ({ connection, peer, time, told, sinceMs }) => {
    // A call with a long deadline keeps the connection from being dropped.
    const removed = connection.call(['DEL', 'k'], { deadlineMs: 60_000 });
    await peer.request();
    // The heartbeat is issued at 250 ms but written slightly later, so it has not timed out yet at the fifth beat.
    time.advance(259);
    assert.deepEqual(await peer.request(), SWAPS);
    time.advance(995);
    assert.deepEqual(told, ['untrusted 3']);
    peer.write(':1\r\n:0\r\n');
    assert.equal(await removed, 1);
    assert.deepEqual(sinceMs, []);
    time.advance(250);
    assert.deepEqual(await peer.request(), SWAPS);
    peer.write(':0\r\n');
    await eventually(() => sinceMs.length === 1, 'the next reply makes the node trusted');
    assert.deepEqual(told, ['untrusted 3']);
  });
});

test('a heartbeat that timed out is sent again while a call with a long deadline is in flight', async () => {
  await withStream(ALL_VALUES, async ({ connection, peer, time, told }) => {
    const removed = connection.call(['DEL', 'k'], { deadlineMs: 60_000 });
    await peer.request();
    time.advance(250);
    assert.deepEqual(await peer.request(), SWAPS);
    time.advance(1_100);
    assert.deepEqual(told.splice(0), ['untrusted 3']);
    // The deadline of the heartbeat has passed, but its rejection is handled in a microtask.
    await Promise.resolve();
    time.advance(250);
    assert.deepEqual(await peer.request(), SWAPS);
    peer.write(':1\r\n:0\r\n:0\r\n');
    assert.equal(await removed, 1);
    time.advance(250);
    assert.deepEqual(await peer.request(), SWAPS);
    peer.write(':0\r\n');
    assert.deepEqual(told, []);
  });
});

test('there is no heartbeat unless the proof is pushes alone, or after the connection has been closed', async () => {
  for (const near of [undefined, CONFIRMED]) {
    await withStream(near, async ({ connection, peer, time, told }) => {
      time.advance(10_000);
      assert.equal(connection.pendingCalls, 0);
      connection.close();
      await peer.closed();
      assert.equal(peer.unread, 0);
      assert.deepEqual(told, [], 'closing is not reported');
      assert.equal(time.alive, 0);
    });
  }
  await withStream(ALL_VALUES, async ({ connection, peer, time, told }) => {
    time.advance(20);
    assert.equal(time.alive, 0, 'between beats nothing keeps the process alive');
    connection.close();
    time.advance(10_000);
    await peer.closed();
    assert.equal(peer.unread, 0);
    assert.deepEqual(told, []);
  });
});

test('with confirmations, a push drops its key without ending a load, and a flush or a lost connection drops all keys', async () => {
  await withStream(CONFIRMED, async ({ peer, told }) => {
    peer.write(`${PUSH}>2\r\n$10\r\ninvalidate\r\n_\r\n`);
    await eventually(() => told.length >= 2, 'the pushes were read');
    assert.deepEqual(told.splice(0), ['untracked k', 'untrusted 3']);
    peer.close();
    await eventually(() => told.includes('unreachable 3'), 'the connection is lost');
    assert.deepEqual(told, ['untrusted 3', 'unreachable 3']);
  });
});
