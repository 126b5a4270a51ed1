import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { test, vi } from 'vitest';
import { eventually, type FakePeer, FakeServer, ManualTime } from '../../connection/fake-server.testkit.js';
import { jsonSerializer } from '../../values/serializer.js';
import { returnAnswer } from '../engine.js';
import { recordingListener } from '../recording-listener.testkit.js';
import { NuthatchDriver } from './nuthatch-driver.js';

const BEAT_MS = 250;
const LEASE_MS = 500;
const PUSH = '>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n';
const asked = (pushes: number): string[] => ['LEASE.PUSHES', String(pushes)];

interface Stage {
  readonly driver: NuthatchDriver;
  readonly peer: FakePeer;
  readonly time: ManualTime;
  readonly told: string[];
  /** The end of each read lease that was granted. */
  readonly untilMs: (number | undefined)[];
}

/** Runs `body` with a driver whose node grants read leases. The first heartbeat has not been answered yet. */
async function withLeases(body: (stage: Stage) => Promise<void>, tagsReply?: string): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const told: string[] = [];
  const untilMs: (number | undefined)[] = [];
  const listener = {
    ...recordingListener(told),
    onTrusted: (_: number, __: number, until?: number) => {
      untilMs.push(until);
    },
  };
  const options = { serializer: jsonSerializer, leaseMs: 5_000, near: { kind: 'all' } as const };
  const driver = new NuthatchDriver({ port: server.port, time, maxSilenceMs: 10_000 }, options, listener);
  try {
    const peer = await server.peer();
    await peer.greet(2);
    await driver.ready();
    await peer.answerTags(tagsReply);
    assert.deepEqual(told.splice(0), ['reachable 0']);
    await body({ driver, peer, time, told, untilMs });
  } finally {
    driver.close();
    await server.stop();
  }
}

test('the read lease is requested before the first read, and is measured from the time of the request', async () => {
  await withLeases(async ({ driver, peer, time, untilMs }) => {
    const read = driver.read('k', 'look', 10_000, returnAnswer);
    assert.deepEqual(await peer.request(), asked(0));
    assert.deepEqual(await peer.request(), ['LEASE.GET', 'k', 'NOLEASE']);
    const startMs = time.now();
    time.advance(100);
    peer.write(':0\r\n*1\r\n$4\r\nmiss\r\n');
    await read;
    assert.deepEqual(untilMs, [startMs + LEASE_MS]);
    time.advance(BEAT_MS - 100);
    assert.deepEqual(await peer.request(), asked(0));
    peer.write(':0\r\n');
    await eventually(() => untilMs.length === 2, 'the read lease is extended');
    assert.equal(untilMs[1], startMs + BEAT_MS + LEASE_MS);
  });
});

test('a late reply to the heartbeat still starts the read lease before the first read is answered', async () => {
  await withLeases(async ({ driver, peer, time, untilMs }) => {
    assert.deepEqual(await peer.request(), asked(0));
    const startMs = time.now();
    time.advance(1_020);
    const read = driver.read('k', 'look', 10_000, returnAnswer);
    peer.write(':0\r\n');
    await eventually(() => untilMs.length > 0, 'it was read');
    assert.equal(untilMs[0], startMs + LEASE_MS, 'although it is over by now');
    peer.write('*1\r\n$4\r\nmiss\r\n');
    await read;
  });
});

test('invalidations are confirmed immediately, and together if they arrive together', async () => {
  await withLeases(async ({ peer, time, told, untilMs }) => {
    assert.deepEqual(await peer.request(), asked(0));
    peer.write(`:0\r\n${PUSH}${PUSH}`);
    assert.deepEqual(await peer.unansweredRequest(), asked(2));
    assert.deepEqual(told.splice(0), ['invalidated k of 0', 'invalidated k of 0']);
    time.advance(BEAT_MS);
    assert.deepEqual(await peer.request(), asked(2));
    // Another invalidation arrives before the reply.
    peer.write(`${PUSH}:3\r\n`);
    assert.deepEqual(await peer.unansweredRequest(), asked(3));
    assert.deepEqual(told.splice(0), ['invalidated k of 0']);
    await eventually(() => untilMs.length === 2, 'both heartbeats were answered');
  });
});

test("only the confirmation of this client's own delete waits for the end of the iteration", async () => {
  for (const [key, isOwn] of [
    ['k', true],
    ['another', false],
  ] as const) {
    await withLeases(async ({ driver, peer }) => {
      assert.deepEqual(await peer.request(), asked(0));
      const removed = driver.remove(key, 10_000);
      assert.deepEqual(await peer.request(), ['UNLINK', key]);
      peer.write(`:0\r\n:1\r\n${PUSH}`);
      const write = vi.spyOn(Socket.prototype, 'write');
      await removed;
      await new Promise((resolve) => process.nextTick(resolve));
      assert.equal(write.mock.calls.length, isOwn ? 0 : 1);
      write.mockRestore();
      assert.deepEqual(await peer.unansweredRequest(), asked(1));
    });
  }
});

test('a lost invalidation or a missing write lease makes the node untrusted until it grants the next read lease', async () => {
  await withLeases(async ({ peer, time, told, untilMs }) => {
    assert.deepEqual(await peer.request(), asked(0));
    peer.write(':2\r\n');
    await eventually(() => told.length === 1, 'the loss was noticed');
    assert.deepEqual([told.splice(0), untilMs], [['untrusted 0'], []]);
    time.advance(BEAT_MS);
    assert.deepEqual(await peer.request(), asked(2));
    peer.write('_\r\n');
    await eventually(() => told.length === 1, 'the node grants nothing');
    assert.deepEqual([told.splice(0), untilMs], [['untrusted 0'], []]);
    time.advance(BEAT_MS);
    assert.deepEqual(await peer.request(), asked(2));
    peer.write('-ERR out of order\r\n');
    await eventually(() => told.length === 1, 'the error made the node untrusted');
    assert.deepEqual([told.splice(0), untilMs], [['untrusted 0'], []]);
    time.advance(BEAT_MS);
    assert.deepEqual(await peer.request(), asked(2));
    peer.write(`${PUSH}:3\r\n`);
    await eventually(() => untilMs.length === 1, 'there is a lease again');
    assert.deepEqual(await peer.unansweredRequest(), asked(3));
  });
});

test('closing a driver ends its read lease, so that no delete has to wait for it', async () => {
  await withLeases(async ({ driver, peer }) => {
    assert.deepEqual(await peer.request(), asked(0));
    driver.close();
    assert.deepEqual(await peer.unansweredRequest(), ['CLIENT', 'TRACKING', 'OFF']);
    await peer.closed();
  });
});
