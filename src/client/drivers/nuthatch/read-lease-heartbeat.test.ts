import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually, type FakePeer, FakeServer, ManualTime } from '../../connection/fake-server.testkit.js';
import { jsonSerializer } from '../../values/serializer.js';
import { returnAnswer } from '../engine.js';
import { notingHost } from '../engine-host.testkit.js';
import { NuthatchDriver } from './nuthatch-driver.js';

const BEAT_MS = 250;
const LEASE_MS = 500;
const PUSH = '>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n';
const asked = (pushes: number): string[] => ['LEASE.PUSHES', String(pushes)];

interface Stage {
  readonly engine: NuthatchDriver;
  readonly peer: FakePeer;
  readonly time: ManualTime;
  readonly told: string[];
  /** Until when near values may be served. */
  readonly untilMs: (number | undefined)[];
}

/** An engine whose node grants read leases; the first question is not answered yet. */
async function withLeases(body: (stage: Stage) => Promise<void>): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const told: string[] = [];
  const untilMs: (number | undefined)[] = [];
  const host = { ...notingHost(told), sound: (_: number, __: number, until?: number) => untilMs.push(until) };
  const options = { serializer: jsonSerializer, leaseMs: 5_000, tracks: true };
  const engine = new NuthatchDriver({ port: server.port, time, maxSilenceMs: 10_000 }, options, host);
  try {
    const peer = await server.peer();
    await peer.greet(2);
    await engine.ready();
    assert.deepEqual(told.splice(0), ['reachable 0']);
    await body({ engine, peer, time, told, untilMs });
  } finally {
    engine.close();
    await server.stop();
  }
}

test('the lease begins before anything is read, and counts from when the node was asked', async () => {
  await withLeases(async ({ engine, peer, time, untilMs }) => {
    const read = engine.read('k', 'look', 10_000, returnAnswer);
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
    await eventually(() => untilMs.length === 2, 'it is extended');
    assert.equal(untilMs[1], startMs + BEAT_MS + LEASE_MS);
  });
});

test('an answer that comes late still begins the lease before anything is read', async () => {
  await withLeases(async ({ engine, peer, time, untilMs }) => {
    assert.deepEqual(await peer.request(), asked(0));
    const startMs = time.now();
    time.advance(1_020);
    const read = engine.read('k', 'look', 10_000, returnAnswer);
    peer.write(':0\r\n');
    await eventually(() => untilMs.length > 0, 'it was read');
    assert.equal(untilMs[0], startMs + LEASE_MS, 'although it is over by now');
    peer.write('*1\r\n$4\r\nmiss\r\n');
    await read;
  });
});

test('invalidations are confirmed at once, together if they come together', async () => {
  await withLeases(async ({ peer, time, told, untilMs }) => {
    assert.deepEqual(await peer.request(), asked(0));
    peer.write(`:0\r\n${PUSH}${PUSH}`);
    assert.deepEqual(await peer.unansweredRequest(), asked(2));
    assert.deepEqual(told.splice(0), ['invalidated k of 0', 'invalidated k of 0']);
    time.advance(BEAT_MS);
    assert.deepEqual(await peer.request(), asked(2));
    // One more before the answer.
    peer.write(`${PUSH}:3\r\n`);
    assert.deepEqual(await peer.unansweredRequest(), asked(3));
    assert.deepEqual(told.splice(0), ['invalidated k of 0']);
    await eventually(() => untilMs.length === 2, 'both questions were answered');
  });
});

test('a lost invalidation, or a node without its write lease, makes everything invalid; then it goes on', async () => {
  await withLeases(async ({ peer, time, told, untilMs }) => {
    assert.deepEqual(await peer.request(), asked(0));
    peer.write(':2\r\n');
    await eventually(() => told.length === 1, 'the loss was noticed');
    assert.deepEqual([told.splice(0), untilMs], [['unsound 0'], []]);
    time.advance(BEAT_MS);
    assert.deepEqual(await peer.request(), asked(2));
    peer.write('_\r\n');
    await eventually(() => told.length === 1, 'the node grants nothing');
    assert.deepEqual([told.splice(0), untilMs], [['unsound 0'], []]);
    time.advance(BEAT_MS);
    assert.deepEqual(await peer.request(), asked(2));
    peer.write('-ERR out of order\r\n');
    await eventually(() => told.length === 1, 'nobody knows what it has sent');
    assert.deepEqual([told.splice(0), untilMs], [['unsound 0'], []]);
    time.advance(BEAT_MS);
    assert.deepEqual(await peer.request(), asked(2));
    peer.write(`${PUSH}:3\r\n`);
    await eventually(() => untilMs.length === 1, 'there is a lease again');
    assert.deepEqual(await peer.unansweredRequest(), asked(3));
  });
});

test('an engine that closes ends its lease, so that no delete waits for it', async () => {
  await withLeases(async ({ engine, peer }) => {
    assert.deepEqual(await peer.request(), asked(0));
    engine.close();
    assert.deepEqual(await peer.unansweredRequest(), ['CLIENT', 'TRACKING', 'OFF']);
    await peer.closed();
  });
});
