/** With `isKeptNear`, the node tracks only the keys that are kept near, and by default nothing before the first of them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually, type FakePeer, FakeServer, ManualTime } from '../../connection/fake-server.testkit.js';
import { jsonSerializer } from '../../values/serializer.js';
import { type EngineListener, returnAnswer, UNTRACKED } from '../engine.js';
import { notingHost } from '../engine-host.testkit.js';
import { NuthatchDriver } from './nuthatch-driver.js';

const TRACKING = ['CLIENT', 'TRACKING', 'ON', 'NOLOOP', 'OPTIN'];
const CACHING = ['CLIENT', 'CACHING', 'YES'];
const BEAT = ['LEASE.PUSHES', '0'];
const OFF = ['CLIENT', 'TRACKING', 'OFF'];
const LOOK = (key: string): string[] => ['LEASE.GET', key, 'NOLEASE'];
const BEAT_MS = 250;
/** After the last read of a hot key. */
const REST_BEATS = 40;
const MISS = '*1\r\n$4\r\nmiss\r\n';

interface Stage {
  readonly engine: NuthatchDriver;
  readonly peer: FakePeer;
  readonly time: ManualTime;
  readonly told: string[];
  /** Since when changes are known, for each answered question. */
  readonly leases: number[];
}

async function withEngine(tracks: boolean, body: (stage: Stage) => Promise<void>): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const told: string[] = [];
  const leases: number[] = [];
  const host: EngineListener = {
    ...notingHost(told, leases),
    drawTicket: () => 7,
    onReadLeasesOffered: (isOffered, node) => told.push(`${isOffered ? 'leases' : 'no leases'} of ${node}`),
  };
  const isKeptNear = (key: string): boolean => key === 'hot';
  const options = { serializer: jsonSerializer, leaseMs: 5_000, tracks, isKeptNear };
  const engine = new NuthatchDriver({ port: server.port, time, maxSilenceMs: 60_000 }, options, host);
  try {
    const peer = await server.peer();
    const setup = await peer.greet(tracks ? 2 : 1);
    assert.equal(
      setup.some((command) => command.join() === TRACKING.join()),
      tracks,
    );
    await engine.ready();
    await body({ engine, peer, time, told, leases });
  } finally {
    engine.close();
    await server.stop();
  }
}

/** The next commands of the engine. */
async function requests(peer: FakePeer, count: number): Promise<string[][]> {
  const all: string[][] = [];
  while (all.length < count) all.push(await peer.request());
  return all;
}

test('reads of hot keys are announced, and the answers to others say that nothing is reported', async () => {
  for (const tracks of [true, false]) {
    await withEngine(tracks, async ({ engine, peer, told }) => {
      if (tracks) {
        assert.deepEqual(await peer.request(), BEAT);
        peer.write(':0\r\n');
      }
      const reads = ['cold', 'hot', 'cold'].map((key) => engine.read(key, 'look', 10_000, returnAnswer));
      const begun = tracks ? [] : [TRACKING, BEAT];
      const all = [LOOK('cold'), ...begun, CACHING, LOOK('hot'), LOOK('cold')];
      assert.deepEqual(await requests(peer, all.length), all);
      peer.write(`${MISS}${tracks ? '' : '+OK\r\n:0\r\n'}+OK\r\n${MISS}${MISS}`);
      const tickets = (await Promise.all(reads)).map(({ ticket }) => ticket);
      assert.deepEqual(tickets, [UNTRACKED, 7, UNTRACKED]);
      assert.deepEqual(told, [...(tracks ? [] : ['leases of 0']), 'reachable 0']);
      engine.close();
      assert.deepEqual(await peer.unansweredRequest(), OFF);
    });
  }
});

test('without hot keys a client sends nothing, and after some seconds without them nothing more', async () => {
  await withEngine(false, async ({ engine, peer, time, leases }) => {
    time.advance(60_000);
    for (let round = 0; round < 2; round++) {
      const read = engine.read('hot', 'look', 10_000, returnAnswer);
      const all = [...(round === 0 ? [TRACKING] : []), BEAT, CACHING, LOOK('hot')];
      assert.deepEqual(await requests(peer, all.length), all);
      peer.write(`${round === 0 ? '+OK\r\n' : ''}:0\r\n+OK\r\n${MISS}`);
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
    const read = engine.read('cold', 'look', 10_000, returnAnswer);
    assert.deepEqual(await peer.request(), LOOK('cold'));
    peer.write(MISS);
    await read;
  });
});

test('a node of the first release, and one that refuses CLIENT TRACKING, is asked once', async () => {
  for (const replies of [
    `+OK\r\n-ERR wrong number of arguments\r\n+OK\r\n`,
    '-NOPERM\r\n-ERR no\r\n-ERR no\r\n',
  ]) {
    await withEngine(false, async ({ engine, peer, told }) => {
      const first = engine.read('hot', 'look', 10_000, returnAnswer);
      assert.deepEqual(await requests(peer, 4), [TRACKING, BEAT, CACHING, LOOK('hot')]);
      peer.write(`${replies}${MISS}`);
      await first;
      await eventually(() => told.includes('no leases of 0'), 'it was told');
      const second = engine.read('hot', 'look', 10_000, returnAnswer);
      assert.deepEqual(await peer.request(), LOOK('hot'));
      peer.write(MISS);
      assert.equal((await second).ticket, UNTRACKED);
    });
  }
});

test('if the announcement is refused, nothing of the node is kept near', async () => {
  await withEngine(true, async ({ engine, peer, told }) => {
    assert.deepEqual(await peer.request(), BEAT);
    peer.write(':0\r\n');
    const read = engine.read('hot', 'look', 10_000, returnAnswer);
    assert.deepEqual(await peer.request(), CACHING);
    peer.write(`-NOPERM no\r\n${MISS}`);
    await read;
    await eventually(() => told.includes('unsound 0'), 'it was told');
  });
});
