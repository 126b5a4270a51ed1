/** Tests the staleness bounds of the near cache, using a fake node that answers only when the test tells it to. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import {
  eventually,
  type FakePeer,
  FakeServer,
  ManualTime,
} from '../../engines/connection/fake-server.testkit.js';
import { NuthatchDriver } from '../../engines/drivers/nuthatch/nuthatch-driver.js';
import { fixedSource } from '../../engines/routing/engine-source.js';
import { Cache } from '../cache.js';
import { CacheCore } from '../cache-core.js';
import { CacheWorld } from '../cache-world.testkit.js';
import { resolveBehavior } from '../options/cache-options.js';

/** The interval between heartbeats, and the length of the read lease that each answered heartbeat grants. */
const BEAT_MS = 250;
const LEASE_MS = 500;
const ASKED = ['LEASE.PUSHES', '0'];
const HIT = '*4\r\n$3\r\nhit\r\n$1\r\n7\r\n:-1\r\n:0\r\n';

class Stage {
  readonly cache: Cache;
  readonly peer: FakePeer;
  readonly time: ManualTime;
  #flushes = 0;

  private constructor(cache: Cache, peer: FakePeer, time: ManualTime) {
    this.cache = cache;
    this.peer = peer;
    this.time = time;
  }

  static async run(ttl: `${number}s`, body: (stage: Stage) => Promise<void>): Promise<void> {
    const server = await FakeServer.start();
    const time = new ManualTime();
    const behavior = resolveBehavior({ near: { maxBytes: '1mb', ttl }, deadline: '10s' }, []);
    const cache = new Cache(
      new CacheCore(
        behavior,
        (host, options) => fixedSource(new NuthatchDriver({ port: server.port, time }, options, host)),
        time,
        1,
      ),
    );
    try {
      const peer = await server.peer();
      await peer.greet(3);
      await cache.ready();
      await peer.answerTags();
      assert.deepEqual(await peer.request(), ASKED);
      const stage = new Stage(cache, peer, time);
      time.advance(1);
      await stage.answer(1);
      await stage.asked(BEAT_MS - 1);
      await stage.answer(0);
      await body(stage);
    } finally {
      cache.close();
      await server.stop();
    }
  }

  get near(): NonNullable<ReturnType<Cache['stats']>['near']> {
    const { near } = this.cache.stats();
    assert.ok(near !== undefined);
    return near;
  }

  get bounds(): [nowMs: number, largestMs: number] {
    const { stalenessMs, largestStalenessMs } = this.near;
    return [stalenessMs, largestStalenessMs];
  }

  /** Reads the key from the node. */
  async fetch(): Promise<void> {
    await (await this.ask())();
  }

  /** Starts a read from the node, and returns a function that answers it. Earlier requests must be answered first. */
  async ask(): Promise<() => Promise<void>> {
    const read = this.cache.get('k');
    assert.deepEqual(await this.peer.request(), ['LEASE.GET', 'k', 'NOLEASE']);
    return async () => {
      this.peer.write(HIT);
      assert.equal(await read, 7);
    };
  }

  async hit(): Promise<void> {
    const { hits } = this.near;
    assert.equal(await this.cache.get('k'), 7);
    assert.equal(this.near.hits, hits + 1);
  }

  /** Advances the time, and then expects a heartbeat. */
  async asked(afterMs: number): Promise<void> {
    this.time.advance(afterMs);
    // The heartbeat may go on with a report of hits.
    assert.deepEqual((await this.peer.request()).slice(0, 2), ASKED);
  }

  async answer(sentMsAgo: number): Promise<void> {
    this.peer.write(':0\r\n');
    await eventually(() => this.near.stalenessMs === sentMsAgo, 'the answer was read');
  }

  flushed(): boolean {
    const { flushes } = this.near;
    const isMore = flushes > this.#flushes;
    this.#flushes = flushes;
    return isMore;
  }
}

test('staleness is measured from when the heartbeat was sent, and its maximum only grows when hits are served', async () => {
  await Stage.run('60s', async (stage) => {
    stage.time.advance(100);
    assert.deepEqual(stage.bounds, [100, 0], 'the bound grows even without hits');
    await stage.fetch();
    assert.deepEqual(stage.bounds, [100, 0], 'a read from the node is not a near-cache hit');
    await stage.hit();
    assert.deepEqual(stage.bounds, [100, 100]);
    await stage.asked(150);
    stage.time.advance(40);
    await stage.answer(40);
    assert.deepEqual(stage.bounds, [40, 290]);
    stage.time.advance(1);
    assert.deepEqual(stage.bounds, [41, 290], 'nothing was served since');
  });
});

test('the near cache serves nothing while the read lease has expired, and resumes after the next answer', async () => {
  await Stage.run('60s', async (stage) => {
    await stage.fetch();
    await stage.asked(BEAT_MS);
    await stage.answer(0);
    await stage.asked(BEAT_MS);
    stage.time.advance(LEASE_MS - BEAT_MS - 1);
    await stage.hit();
    assert.deepEqual(stage.bounds, [LEASE_MS - 1, LEASE_MS - 1]);
    // Reads may use a cached clock reading that is up to 5 ms old.
    stage.time.advance(5);
    const fetched = await stage.ask();
    assert.deepEqual(stage.bounds, [LEASE_MS, LEASE_MS]);
    await stage.answer(BEAT_MS + 4);
    await stage.hit();
    await fetched();
    assert.equal(stage.flushed(), false);
  });
});

test('no served value is staler than the length of the read lease, however late heartbeats are answered', async () => {
  await Stage.run('60s', async (stage) => {
    const { time } = stage;
    await stage.fetch();
    let trustedMs = time.now();
    let largestMs = 0;
    let hidden = 0;
    let nextBeatMs = trustedMs;
    for (const answerMs of [0, 100, 740, 0, 490, 510, 240, 750, 990, 600, 0, 300]) {
      // Advance to the next heartbeat that the client sends.
      do nextBeatMs += BEAT_MS;
      while (nextBeatMs <= time.now());
      await stage.asked(nextBeatMs - time.now());
      const askedMs = time.now();
      let fetched: (() => Promise<void>) | undefined;
      for (let ms = 0; ms < answerMs; ms += 10) {
        time.advance(10);
        if (time.now() - trustedMs < LEASE_MS) {
          await stage.hit();
          largestMs = Math.max(largestMs, time.now() - trustedMs);
        } else if (fetched === undefined) {
          hidden++;
          fetched = await stage.ask();
        }
      }
      await stage.answer(Math.min(answerMs, LEASE_MS));
      await fetched?.();
      trustedMs = askedMs;
    }
    assert.equal(largestMs, LEASE_MS - 10);
    assert.ok(hidden > 0, 'some of the answers were too late');
    assert.equal(stage.flushed(), false);
  });
});

test('the staleness bound never exceeds the near-cache TTL', async () => {
  await Stage.run('0.3s', async (stage) => {
    await stage.fetch();
    await stage.hit();
    stage.time.holdUp(5_000);
    assert.deepEqual(stage.bounds, [300, 300]);
  });
});

test('a disconnected node does not count towards staleness, because none of its entries are served', async () => {
  await Stage.run('60s', async (stage) => {
    stage.time.advance(200);
    assert.deepEqual(stage.bounds, [200, 0]);
    stage.peer.close();
    await eventually(() => stage.flushed(), 'the entries of the node are flushed');
    stage.time.advance(30);
    assert.deepEqual(stage.bounds, [0, 0]);
  });
});

test('staleness is always 0 for an in-memory cache', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb' } });
  await cache.set('k', 1);
  await cache.get('k');
  await world.pass(2_000);
  assert.equal(await cache.get('k'), 1);
  const { near } = cache.stats();
  assert.deepEqual([near?.hits, near?.stalenessMs, near?.largestStalenessMs], [1, 0, 0]);
  cache.close();
});
