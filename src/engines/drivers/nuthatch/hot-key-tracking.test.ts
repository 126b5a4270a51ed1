/**
 * In the modes 'hot' and 'exact', the node tracks only the keys that enter the near cache. By default, tracking does not even start
 * until the first of those keys is read.
 */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually, type FakePeer, FakeServer, ManualTime } from '../../connection/fake-server.testkit.js';
import { jsonSerializer } from '../../values/serializer.js';
import { type EngineListener, returnAnswer, UNTRACKED } from '../engine.js';
import { recordingListener } from '../recording-listener.testkit.js';
import { NuthatchDriver } from './nuthatch-driver.js';

const TRACKING = ['CLIENT', 'TRACKING', 'ON', 'NOLOOP', 'OPTIN'];
const CACHING = ['CLIENT', 'CACHING', 'YES'];
const TAGS = ['LEASE.TAGS', 'ON'];
const BEAT = ['LEASE.PUSHES', '0'];
const OFF = ['CLIENT', 'TRACKING', 'OFF'];
const LOOK = (key: string): string[] => ['LEASE.GET', key, 'NOLEASE'];
const BEAT_MS = 250;
/** The number of heartbeats that follow the last read of a hot key. */
const REST_BEATS = 40;
const MISS = '*1\r\n$4\r\nmiss\r\n';

interface Stage {
  readonly driver: NuthatchDriver;
  readonly peer: FakePeer;
  readonly time: ManualTime;
  readonly told: string[];
  /** The `sinceMs` of each heartbeat that was answered. */
  readonly leases: number[];
}

async function withDriver(
  { tracks }: { tracks: boolean },
  body: (stage: Stage) => Promise<void>,
): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const told: string[] = [];
  const leases: number[] = [];
  const listener: EngineListener = {
    ...recordingListener(told, leases),
    stamp: () => 7,
    onReadLeasesOffered: (isOffered, node) => told.push(`${isOffered ? 'leases' : 'no leases'} of ${node}`),
  };
  const isHot = (key: string): boolean => key === 'hot';
  const near = { kind: tracks ? 'hot' : 'exact', isHot, workingSet: undefined } as const;
  const options = { serializer: jsonSerializer, leaseMs: 5_000, near };
  const driver = new NuthatchDriver({ port: server.port, time, maxSilenceMs: 60_000 }, options, listener);
  try {
    const peer = await server.peer();
    const setup = await peer.greet(tracks ? 2 : 1);
    assert.equal(
      setup.some((command) => command.join() === TRACKING.join()),
      tracks,
    );
    await driver.ready();
    await body({ driver, peer, time, told, leases });
  } finally {
    driver.close();
    await server.stop();
  }
}

/** Returns the next commands that the driver sends. */
async function requests(peer: FakePeer, count: number): Promise<string[][]> {
  const all: string[][] = [];
  while (all.length < count) all.push(await peer.request());
  return all;
}

test('reads of hot keys opt in to tracking, and the answers for other keys are marked as untracked', async () => {
  for (const tracks of [true, false]) {
    await withDriver({ tracks }, async ({ driver, peer, told }) => {
      if (tracks) {
        await peer.answerTags();
        assert.deepEqual(await peer.request(), BEAT);
        peer.write(':0\r\n');
      }
      const reads = ['cold', 'hot', 'cold'].map((key) => driver.read(key, 'look', 10_000, returnAnswer));
      const begun = tracks ? [] : [TRACKING, TAGS, BEAT];
      const all = [LOOK('cold'), ...begun, CACHING, LOOK('hot'), LOOK('cold')];
      assert.deepEqual(await requests(peer, all.length), all);
      peer.write(`${MISS}${tracks ? '' : '+OK\r\n+OK\r\n:0\r\n'}+OK\r\n${MISS}${MISS}`);
      const stamps = (await Promise.all(reads)).map(({ stamp }) => stamp);
      assert.deepEqual(stamps, [UNTRACKED, 7, UNTRACKED]);
      assert.deepEqual(told, [...(tracks ? [] : ['leases of 0']), 'reachable 0']);
      driver.close();
      assert.deepEqual(await peer.unansweredRequest(), OFF);
    });
  }
});

test('heartbeats start with the first read of a hot key, and stop some seconds after the last one', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time, leases }) => {
    time.advance(60_000);
    for (let round = 0; round < 2; round++) {
      const read = driver.read('hot', 'look', 10_000, returnAnswer);
      const all = [...(round === 0 ? [TRACKING, TAGS] : []), BEAT, CACHING, LOOK('hot')];
      assert.deepEqual(await requests(peer, all.length), all);
      peer.write(`${round === 0 ? '+OK\r\n+OK\r\n' : ''}:0\r\n+OK\r\n${MISS}`);
      await read;
      for (let beats = 1; beats < REST_BEATS; beats++) {
        await eventually(() => leases.splice(0).length === 1, 'the last one was answered');
        time.advance(BEAT_MS);
        assert.deepEqual(await peer.request(), BEAT);
        peer.write(':0\r\n');
      }
      await eventually(() => leases.splice(0).length === 1, 'the last one was answered');
      time.advance(60_000);
    }
    const read = driver.read('cold', 'look', 10_000, returnAnswer);
    assert.deepEqual(await peer.request(), LOOK('cold'));
    peer.write(MISS);
    await read;
  });
});

test('a node that refuses CLIENT TRACKING is asked again only after a denial', async () => {
  for (const replies of [
    '-ERR no\r\n+OK\r\n-ERR no\r\n-ERR no\r\n',
    '-NOPERM\r\n+OK\r\n-ERR no\r\n-ERR no\r\n',
  ]) {
    await withDriver({ tracks: false }, async ({ driver, peer, time, told, leases }) => {
      const first = driver.read('hot', 'look', 10_000, returnAnswer);
      assert.deepEqual(await requests(peer, 5), [TRACKING, TAGS, BEAT, CACHING, LOOK('hot')]);
      peer.write(`${replies}${MISS}`);
      await first;
      await eventually(() => told.includes('no leases of 0'), 'the listener was notified');
      const second = driver.read('hot', 'look', 10_000, returnAnswer);
      assert.deepEqual(await peer.request(), LOOK('hot'));
      peer.write(MISS);
      assert.equal((await second).stamp, UNTRACKED);

      time.advance(60_000);
      const wasDenied = replies.startsWith('-NOPERM');
      assert.equal(
        told.findLast((one) => one.includes('leases')),
        wasDenied ? 'leases of 0' : 'no leases of 0',
      );
      const third = driver.read('hot', 'look', 10_000, returnAnswer);
      const all = [...(wasDenied ? [TRACKING, TAGS, BEAT, CACHING] : []), LOOK('hot')];
      assert.deepEqual(await requests(peer, all.length), all);
      peer.write(`${wasDenied ? '+OK\r\n+OK\r\n:0\r\n+OK\r\n' : ''}${MISS}`);
      assert.equal((await third).stamp, wasDenied ? 7 : UNTRACKED);
      assert.equal(leases.length, wasDenied ? 1 : 0);
    });
  }
});

test('the node becomes untrusted if it refuses CLIENT CACHING', async () => {
  await withDriver({ tracks: true }, async ({ driver, peer, told }) => {
    await peer.answerTags();
    assert.deepEqual(await peer.request(), BEAT);
    peer.write(':0\r\n');
    const read = driver.read('hot', 'look', 10_000, returnAnswer);
    assert.deepEqual(await peer.request(), CACHING);
    peer.write(`-NOPERM no\r\n${MISS}`);
    await read;
    await eventually(() => told.includes('untrusted 0'), 'the listener was notified');
  });
});
