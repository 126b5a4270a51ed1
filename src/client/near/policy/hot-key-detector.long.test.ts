import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Random } from '../../../base/index.js';
import { verifyHotKeys } from '../table/near-checks.testkit.js';
import { type HotKey, HotKeyDetector, MAX_HOT_KEYS } from './hot-key-detector.pure.js';

/** Drives a detector, and tracks the hot keys from its callbacks, which must alternate for each key. */
class World {
  nowMs = 0;
  readonly hot = new Set<string>();
  changes = 0;
  readonly keys: HotKeyDetector;

  constructor() {
    const note = ({ key }: HotKey, wasHot: boolean): void => {
      assert.equal(this.hot.has(key), wasHot);
      if (wasHot) this.hot.delete(key);
      else this.hot.add(key);
      this.changes++;
    };
    const host = {
      now: () => this.nowMs,
      onHot: (key: HotKey) => note(key, false),
      onCooled: (key: HotKey) => note(key, true),
    };
    this.keys = new HotKeyDetector(host, new Random(1));
  }

  read(key: string, times = 1): void {
    for (let i = 0; i < times; i++) this.keys.readRemote(key);
  }

  tick(ms = 1_000): boolean {
    this.nowMs += ms;
    return this.keys.tick();
  }
}

const isHot = (keys: HotKeyDetector, name: string) => keys.all().some(({ key }) => key === name);

test('the near hit that makes a key hot counts as a hit of a hot key', () => {
  const { keys } = new World();
  for (let i = 0; i < 100; i++) assert.equal(keys.readNear('k'), keys.has('k'));
  assert.ok(keys.has('k'));
});

test('a key becomes hot after 32 to 50 reads, and cools down when the reads stop', () => {
  const key = fc.integer({ min: 0, max: 400 }).map((i) => `key:${i}`);
  const step = fc.oneof(
    { weight: 5, arbitrary: fc.tuple(fc.constant('remote' as const), key, fc.integer({ min: 1, max: 150 })) },
    { weight: 3, arbitrary: fc.tuple(fc.constant('near' as const), key, fc.integer({ min: 1, max: 500 })) },
    {
      weight: 1,
      arbitrary: fc.tuple(fc.constant('tick' as const), key, fc.integer({ min: 900, max: 3_000 })),
    },
  );
  fc.assert(
    fc.property(fc.array(step, { maxLength: 600 }), (steps) => {
      const world = new World();
      /** The number of remote reads of each key, which is halved at every tick. */
      const reads = new Map<string, number>();
      /**
       * The part of those reads that the detector must remember. A tick rounds down and drops a candidate with fewer than 16
       * samples, which loses less than 9 after halving. A key that has been hot starts over.
       */
      const remembered = new Map<string, number>();
      for (const [what, name, count] of steps) {
        if (what === 'tick') {
          world.tick(count);
          for (const [each, sum] of reads) reads.set(each, sum / 2);
          for (const [each, sum] of remembered) remembered.set(each, Math.max(0, sum / 2 - 9));
        } else if (what === 'near') {
          assert.equal(world.keys.has(name), world.hot.has(name));
          if (world.hot.has(name)) readNear(world.keys, name, count);
        } else {
          const wasHot = isHot(world.keys, name);
          world.read(name, count);
          const sum = (reads.get(name) ?? 0) + count;
          reads.set(name, sum);
          const least = isHot(world.keys, name) ? 0 : (remembered.get(name) ?? 0) + count;
          remembered.set(name, least);
          if (isHot(world.keys, name)) assert.ok(wasHot || sum >= 32, `${name} is hot after ${sum} reads`);
          else assert.ok(least < 48, `${name} is not hot after ${least} reads`);
        }
        for (const each of world.hot) assert.ok(isHot(world.keys, each));
        verifyHotKeys(world.keys);
      }
      for (let left = true; left; ) left = world.tick();
      assert.equal(world.hot.size, 0, 'all keys cool down');
    }),
    { numRuns: 200 },
  );
});

test('a key becomes hot within a second at 50 reads per second, and never at 20', () => {
  const world = new World();
  for (let second = 0; second < 20; second++) {
    world.read('often', 50);
    world.read('rarely', 20);
    assert.deepEqual([...world.hot], ['often']);
    world.tick();
  }
  const [often] = world.keys.all();
  assert.equal(often.sinceMs, 0);
  assert.ok(Math.abs(often.remotePerSecond - 50) < 1 && often.nearPerSecond === 0);
  let seconds = 0;
  for (; world.hot.size > 0; seconds++) world.tick();
  assert.ok(seconds >= 2 && seconds <= 5, `it is cool after ${seconds} s`);
  while (world.tick()) seconds++;
  assert.ok(seconds < 20, 'its counts are forgotten soon afterwards');
});

test('near-cache hits keep a key hot', () => {
  const world = new World();
  world.read('k', 100);
  for (let second = 0; second < 20; second++) {
    readNear(world.keys, 'k', 1_000);
    world.tick();
  }
  assert.ok(Math.abs(world.keys.all()[0].nearPerSecond - 1_000) < 1);
});

test('no key becomes hot under uniform traffic, but a key with 1 % of the reads soon does', () => {
  for (const perSecond of [1_000, 10_000, 300_000]) {
    const world = new World();
    const random = new Random(1);
    const pass = (seconds: number, isFamous: boolean): void => {
      for (let second = 0; second < seconds; second++) {
        for (let i = 0; i < perSecond; i++) {
          // The key only appears at even positions, as it might in a loop of an application.
          const isChosen = isFamous && i % 2 === 0 && random.below(50) === 0;
          world.read(isChosen ? 'famous' : `product:${random.below(1_000_000)}:page`);
        }
        world.tick();
      }
    };
    pass(4, false);
    assert.equal(world.changes, 0);
    pass(2, true);
    if (perSecond > 1_000) assert.deepEqual([...world.hot], ['famous']);
    pass(5, false);
    assert.equal(world.hot.size, 0);
  }
});

test('the number of hot keys is limited, and much hotter ones replace the coldest', () => {
  const world = new World();
  const keys = Array.from({ length: MAX_HOT_KEYS + 50 }, (_, i) => `key:${i}`);
  const pass = (seconds: number, alsoRead: (i: number) => void = () => {}): void => {
    for (; seconds > 0; seconds--) {
      for (let i = 0; i < 100; i++) {
        for (const key of keys) world.read(key);
        alsoRead(i);
      }
      world.tick();
      verifyHotKeys(world.keys);
    }
  };
  pass(20);
  assert.equal(world.hot.size, MAX_HOT_KEYS);
  const { changes } = world;
  let passing = 0;
  pass(10, () => {
    for (let i = 0; i < 100; i++) world.read(`passing:${passing++}`);
  });
  assert.equal(world.changes, changes, 'keys that are read equally often do not replace each other');
  pass(2, () => world.read('famous', 10));
  assert.ok(world.hot.has('famous'));
  assert.equal(world.changes, changes + 2);
});

test('takeNearReads returns each hit once, starting with the key that has the most', () => {
  const world = new World();
  for (const [key, reads] of [
    ['a', 5],
    ['b', 9],
    ['c', 7],
    ['d', 0],
  ] as const) {
    world.read(key, 100);
    readNear(world.keys, key, reads);
  }
  const all = (): boolean => true;
  assert.deepEqual(
    world.keys.takeNearReads(1, (key) => key !== 'b'),
    [['c', 7]],
  );
  assert.deepEqual(world.keys.takeNearReads(9, all), [
    ['b', 9],
    ['a', 5],
  ]);
  assert.deepEqual(world.keys.takeNearReads(9, all), []);
});

test('a hot key that changes too often is excluded from the near cache for a while', () => {
  const world = new World();
  world.read('k', 60);
  const second = (near: number, remote: number, changes: number): boolean => {
    readNear(world.keys, 'k', near);
    for (let i = 0; i < changes; i++) world.keys.changed('k');
    world.read('k', remote);
    world.tick();
    return world.keys.belongsInNearCache('k');
  };
  for (let i = 0; i < 10; i++) assert.ok(second(100, 20, 20));
  assert.ok(second(0, 100, 0), 'a short time without near-cache hits does not exclude the key');
  assert.ok(!second(100, 50, 50));
  let seconds = 0;
  while (!second(0, 150, 0)) seconds++;
  assert.ok(seconds > 20 && seconds < 40, `${seconds} s`);
  for (let i = 0; i < 10; i++) assert.ok(second(150, 1, 1));
});

function readNear(keys: HotKeyDetector, key: string, hits: number): void {
  assert.ok(keys.has(key), `${key} is hot`);
  for (let i = 0; i < hits; i++) keys.readNear(key);
}
