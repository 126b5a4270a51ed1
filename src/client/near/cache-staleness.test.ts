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

const LEASE_MS = 500;
const HIT = '*4\r\n$3\r\nhit\r\n$1\r\n7\r\n:-1\r\n:0\r\n';
const granted = (ms: number): string => `*2\r\n:0\r\n:${ms}\r\n`;

/** A cache that holds `k` under a read lease that has just begun. */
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
      await peer.greet(2);
      await cache.ready();
      const read = cache.get('k');
      for (const reply of ['+OK\r\n', '+OK\r\n', granted(0), '+OK\r\n', HIT]) {
        await peer.request();
        peer.write(reply);
      }
      assert.equal(await read, 7);
      const stage = new Stage(cache, peer, time);
      await stage.confirmedHit(0);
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

  /** Reads the key, which the node does not have to answer for. */
  async hit(): Promise<void> {
    const { hits } = this.near;
    const read = this.cache.get('k');
    assert.equal(this.near.hits, hits + 1);
    assert.equal(await read, 7);
  }

  /** Reads the key, and lets the node take `ms` for the confirmation that the read has to wait for. */
  async confirmedHit(ms: number, grantedMs = LEASE_MS): Promise<void> {
    const { hits } = this.near;
    const read = this.cache.get('k');
    await this.asked();
    this.time.advance(ms);
    assert.equal(this.near.hits, hits);
    this.peer.write(granted(grantedMs));
    assert.equal(await read, 7);
    assert.equal(this.near.hits, hits + 1);
  }

  /** Expects a request for a read lease. */
  async asked(): Promise<void> {
    let request = await this.peer.request();
    for (; request[1] === 'NOLEASE'; request = await this.peer.request()) this.peer.write(':0\r\n');
    assert.deepEqual(request, ['LEASE.PUSHES', '0', String(LEASE_MS)]);
  }

  flushed(): boolean {
    const { flushes } = this.near;
    const isMore = flushes > this.#flushes;
    this.#flushes = flushes;
    return isMore;
  }
}

test('staleness is measured from when the read lease was requested, and its maximum only grows when hits are served', async () => {
  await Stage.run('60s', async (stage) => {
    stage.time.advance(300);
    await stage.hit();
    assert.deepEqual(stage.bounds, [300, 300]);
    await stage.asked();
    stage.time.advance(40);
    stage.peer.write(granted(LEASE_MS));
    await eventually(() => stage.near.stalenessMs === 40, 'the answer was read');
    assert.deepEqual(stage.bounds, [40, 340]);
    stage.time.advance(400);
    assert.deepEqual(stage.bounds, [440, 340], 'nothing was served since');
  });
});

test('a read lease counts from its request, so an answer that comes too late covers no later hit', async () => {
  await Stage.run('60s', async (stage) => {
    stage.time.advance(LEASE_MS);
    await stage.confirmedHit(LEASE_MS);
    await stage.confirmedHit(100);
    stage.time.advance(LEASE_MS - 101);
    await stage.hit();
    assert.deepEqual(stage.bounds, [LEASE_MS - 1, LEASE_MS]);
    assert.equal(stage.flushed(), false);
  });
});

test('a process that gets no read lease keeps its values, and confirms each hit', async () => {
  await Stage.run('60s', async (stage) => {
    stage.time.advance(LEASE_MS);
    for (let i = 0; i < 3; i++) await stage.confirmedHit(1, 0);
    assert.equal(stage.flushed(), false);
  });
});

test('the staleness bound never exceeds the near-cache TTL', async () => {
  await Stage.run('0.3s', async (stage) => {
    await stage.hit();
    stage.time.holdUp(5_000);
    assert.deepEqual(stage.bounds, [300, 300]);
  });
});

test('a disconnected node does not count towards staleness, because none of its entries are served', async () => {
  await Stage.run('60s', async (stage) => {
    stage.time.advance(200);
    assert.equal(stage.bounds[0], 200);
    stage.peer.close();
    await eventually(() => stage.flushed(), 'the entries of the node are flushed');
    stage.time.advance(30);
    assert.equal(stage.bounds[0], 0);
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
