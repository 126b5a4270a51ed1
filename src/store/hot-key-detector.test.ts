import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { HotSet, type KeyRate } from './index.js';

const CHECK_MS = 200;
const LIMIT = 500;

function reads(key: string, perSecond: number): KeyRate {
  return { db: 0, key, reads: perSecond, writes: 0, bytes: 0 };
}

/** Calls `update` five times a second, from 0 on. */
class Run {
  readonly set = new HotSet();
  copies = 1;
  promotions = 0;
  demotions = 0;
  nowMs = 0;

  /** Until all that time has passed, or something changed. */
  during(ms: number, rates: (nowMs: number) => readonly KeyRate[]): void {
    const before = this.promotions + this.demotions;
    for (const endMs = this.nowMs + ms; this.nowMs < endMs && this.promotions + this.demotions === before; ) {
      this.nowMs += CHECK_MS;
      const hot = new Set(this.set.list());
      this.set.update(this.nowMs, rates(this.nowMs), LIMIT, this.copies);
      const added = this.set.list().filter((key) => !hot.has(key)).length;
      this.promotions += added;
      this.demotions += hot.size + added - this.set.list().length;
    }
  }
}

const hotKeyIn = (set: HotSet, db: number, key: string) =>
  set.list().find((hot) => hot.db === db && hot.key === key);

describe('HotSet', () => {
  it('promotes a key that reaches the limit in two checks in a row', () => {
    const run = new Run();
    run.during(10_000, (nowMs) => (nowMs % 400 === 0 ? [reads('flickers', 5000)] : []));
    assert.equal(run.set.list().length, 0);
    run.during(10_000, () => [reads('cold', 499), reads('hot', 500)]);
    assert.equal(run.nowMs, 10_400);
    assert.deepEqual(
      run.set.list().map(({ key }) => key),
      ['hot'],
    );
    assert.equal(hotKeyIn(run.set, 0, 'hot')?.reads, 500);
    assert.equal(hotKeyIn(run.set, 1, 'hot'), undefined);
  });

  it('keeps a key until it was below half of the limit for 10 s', () => {
    const run = new Run();
    run.during(10_000, () => [reads('key', 1000)]);
    run.during(60_000, () => [reads('key', 260)]);
    assert.equal(run.demotions, 0, 'half of the limit is enough');
    run.during(9_000, () => []);
    run.during(2_000, () => [reads('key', 600)]);
    assert.equal(run.demotions, 0, 'it was needed again in time');
    const startMs = run.nowMs;
    run.during(60_000, () => []);
    assert.equal(run.demotions, 1);
    assert.ok(run.nowMs - startMs >= 10_000 && run.nowMs - startMs < 13_000);
  });

  it('counts reads that clients answer themselves', () => {
    const run = new Run();
    const readNear = () => {
      for (let client = 0; client < 8; client++) run.set.addNearHits(0, 'key', 20);
      run.set.addNearHits(1, 'other', 20);
      return [];
    };
    run.during(10_000, readNear);
    assert.deepEqual([run.promotions, run.nowMs], [1, 3 * CHECK_MS], 'though the node gets no read');
    run.during(60_000, readNear);
    const [hot] = run.set.list();
    assert.deepEqual([run.demotions, hot.key, hot.reads, Math.round(hot.nearHits)], [0, 'key', 0, 800]);
    run.during(60_000, () => []);
    assert.equal(run.demotions, 1);
  });

  it('expects the same load at all nodes that share the reads', () => {
    const run = new Run();
    run.during(10_000, () => [reads('key', 600)]);
    run.copies = 3;
    run.during(60_000, () => [reads('key', 200)]);
    assert.equal(run.demotions, 0);
    run.during(60_000, () => [reads('key', 80)]);
    assert.equal(run.demotions, 1);
  });

  it('remembers the near hits of 256 cold keys at most, without long names', () => {
    const run = new Run();
    const readNear = () => {
      run.set.addNearHits(0, 'k'.repeat(2000), 1000);
      for (let i = 0; i < 1000; i++) run.set.addNearHits(0, `key${i}`, i < 256 ? 1 : 1000);
      return [];
    };
    run.during(10_000, readNear);
    assert.equal(run.promotions, 0);
  });

  it('takes the size of values into account', () => {
    const run = new Run();
    const large = { db: 0, key: 'large', reads: 100, writes: 0, bytes: 100 * 2 ** 20 };
    run.during(10_000, () => [large]);
    assert.equal(run.set.list().length, 1);
    run.during(60_000, () => {
      run.set.addNearHits(0, 'large', 20);
      return [];
    });
    assert.equal(run.demotions, 0, 'a near hit saves as much as the read did');
  });

  it('does not change with 10,000 other keys each second', () => {
    const run = new Run();
    run.during(10_000, () => [reads('hot', 5000)]);
    let next = 0;
    // In each check 2,000 keys that were not there before, all above the limit.
    const changing = () => Array.from({ length: 2000 }, () => reads(`key${next++}`, 2 * LIMIT));
    run.during(10_000, () => [reads('hot', 5000), ...changing()]);
    assert.equal(run.promotions, 1);
    assert.equal(run.demotions, 0);
  });

  it('holds 128 keys, and only a key with twice the load takes the place of the coolest', () => {
    const run = new Run();
    const many = Array.from({ length: 200 }, (_, i) => reads(`key${i}`, 1000 + i));
    run.during(10_000, () => many);
    assert.equal(run.set.list().length, 128);
    run.during(10_000, () => many);
    assert.equal(run.demotions, 0);
    run.during(10_000, () => [...many, reads('hotter', 3000)]);
    assert.equal(run.set.list().length, 128);
    assert.equal(run.set.list()[0].key, 'hotter');
    assert.equal(hotKeyIn(run.set, 0, 'key0'), undefined);
  });
});

it('keeps the near hits of a limited number of keys that are not hot, until they stop', () => {
  const run = new Run();
  run.during(20_000, (nowMs) => {
    run.set.addNearHits(3, 'product', 16);
    for (let i = 0; i < 200; i++) run.set.addNearHits(0, `${nowMs} ${i}`, 5);
    return [];
  });
  const keys = run.set.coldNearKeys();
  assert.deepEqual([keys[0].db, keys[0].key, Math.round(keys[0].nearHits)], [3, 'product', 80]);
  assert.deepEqual([keys.length, run.set.list().length], [256, 0]);
  run.set.forgetCold(0);
  assert.equal(run.set.coldNearKeys().length, 1);
  run.during(12_000, () => []);
  assert.deepEqual(run.set.coldNearKeys(), []);
});
