import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { KeyLoads } from './index.js';

const WINDOW_SECONDS = 5;

/** Records accesses at constant rates, and advances five times a second. */
class Load {
  readonly loads = new KeyLoads(new KeyHash(1, 2), new Random(3), 0);
  nowMs = 0;

  record(name: string, operations: number, isWrite = false, bytesEach = 100, db = 0): void {
    const key = Block.of(name);
    this.loads.record(db, key, 0, name.length, operations, operations * bytesEach, isWrite);
  }

  during(seconds: number, recordPerCheck: () => void): void {
    for (let i = 0; i < 5 * seconds; i++) {
      if (i > 0) this.loads.advance(this.nowMs, WINDOW_SECONDS);
      recordPerCheck();
      this.nowMs += 200;
    }
  }

  top(by: 'operations' | 'bytes' = 'operations', count = 10) {
    return this.loads.top(this.nowMs, count, by).map(({ key, reads, writes, bytes }) => ({
      key,
      reads: Math.round(reads),
      writes: Math.round(writes),
      bytes: Math.round(bytes),
    }));
  }
}

describe('KeyLoads', () => {
  it('knows the rates of reads, writes and bytes', () => {
    const load = new Load();
    load.during(20, () => {
      load.record('a', 20);
      load.record('a', 10, true);
      load.record('b', 2, false, 1_000_000);
    });
    const a = { key: 'a', reads: 100, writes: 50, bytes: 15_000 };
    const b = { key: 'b', reads: 10, writes: 0, bytes: 10_000_000 };
    assert.deepEqual(load.top(), [a, b]);
    assert.deepEqual(load.top('bytes'), [b, a]);
    assert.deepEqual(load.top('bytes', 1), [b]);
    const recent = load.loads.recent(load.nowMs, 100).map(({ key }) => key);
    assert.deepEqual(recent.sort(), ['a', 'b'], 'large values are a load, too');
    assert.deepEqual(load.loads.recent(load.nowMs, 1000), []);
  });

  it('is right from the first second on, and follows changes within the window', () => {
    const load = new Load();
    load.during(1, () => load.record('a', 20));
    assert.equal(load.top()[0].reads, 100);
    load.during(60, () => load.record('b', 20));
    assert.deepEqual(
      load.top().map(({ key }) => key),
      ['b'],
    );
  });

  it('forgets the keys of one database or of all', () => {
    const load = new Load();
    load.record('a', 10);
    load.record('b', 10, false, 100, 1);
    load.loads.clear(0, 1);
    assert.deepEqual(
      load.top().map(({ key }) => key),
      ['a'],
    );
    load.loads.clear(0);
    assert.deepEqual(load.top(), []);
    assert.equal(load.loads.samples, 0);
  });

  it('tells the rate of a single key', () => {
    const load = new Load();
    load.record('a', 30);
    assert.equal(load.loads.operationsOf(1000, 0, Block.of('a'), 0, 1), 30);
    assert.equal(load.loads.operationsOf(1000, 1, Block.of('a'), 0, 1), 0);
  });
});
