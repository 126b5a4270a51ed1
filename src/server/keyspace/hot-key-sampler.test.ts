import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { Block, KeyHash, Random } from '../../base/index.js';
import { commandTable, Request } from '../../resp/index.js';
import { type CommandTraits, onlyKeyOf, traitsOf } from '../command-facts/command-traits.js';
import { HotKeys } from './hot-key-sampler.js';

const TICK_MS = 100;

function command(name: string): CommandTraits {
  const spec = commandTable.find((one) => one.name === name);
  assert.ok(spec !== undefined);
  return { name, spec, flags: traitsOf(spec), keyAt: onlyKeyOf(spec) };
}

const get = command('get');

function requestOf(...words: readonly string[]): Request {
  const request = new Request();
  request.block = Block.of(words.join(''));
  let at = 0;
  for (const word of words) {
    request.push(at, word.length);
    at += word.length;
  }
  return request;
}

/** Sends commands as `execute` does, at a simulated time. */
class Traffic {
  readonly hotKeys: HotKeys;
  nowMs = 0;
  promoted: { readonly key: string; readonly atMs: number }[] = [];
  demotions = 0;

  constructor() {
    const clock = { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs };
    const log = { debug() {}, info() {}, warn() {}, error() {} };
    this.hotKeys = new HotKeys({ clock, log, refreshMeasuring() {} }, new KeyHash(1, 2), new Random(3));
  }

  send(one: CommandTraits, words: () => readonly string[], replyBytes = 0): void {
    if (--this.hotKeys.untilSample >= 0) return;
    this.hotKeys.sample(0, one, requestOf(one.name, ...words()), replyBytes);
  }

  /** `nextKey` is called for each read, since its random numbers must not depend on what is recorded. */
  reads(seconds: number, perSecond: number, nextKey: () => string | number): void {
    for (const endMs = this.nowMs + 1000 * seconds; this.nowMs < endMs; ) {
      for (let i = 0; i < (perSecond * TICK_MS) / 1000; i++) {
        const key = nextKey();
        this.send(get, () => [String(key)]);
      }
      this.tick();
    }
  }

  tick(): void {
    this.nowMs += TICK_MS;
    const hot = new Set(this.hotKeys.list());
    this.hotKeys.tick(this.nowMs);
    const promoted = this.hotKeys.list().filter((key) => !hot.has(key));
    for (const { key } of promoted) this.promoted.push({ key, atMs: this.nowMs });
    this.demotions += hot.size + promoted.length - this.hotKeys.list().length;
  }

  top(count: number): string[] {
    return this.hotKeys.top(count, 'operations').map(({ key }) => key);
  }
}

/** Ranks from 1 on, in Zipf's law with exponent 1: the continuous distribution, rounded down. */
function zipf(random: Random, keys: number): () => number {
  const scale = Math.log(keys + 1);
  return () => Math.floor(Math.exp(random.fraction() * scale));
}

describe('HotKeys', () => {
  it('finds the keys in most demand among 10 million, after 10 s of 100,000 reads a second', () => {
    const traffic = new Traffic();
    traffic.reads(10, 100_000, zipf(new Random(7), 10_000_000));
    const top = traffic.top(20);
    assert.equal(top.length, 20);
    assert.ok(top.filter((rank) => Number(rank) <= 25).length >= 19, top.join(' '));
    assert.equal(traffic.demotions, 0, 'keys near the limit do not come and go');
    assert.ok(traffic.hotKeys.basis.samples < 60_000, 'few accesses are recorded');
  });

  it('notices a hot key within a second', () => {
    const traffic = new Traffic();
    const random = new Random(7);
    const cold = () => random.below(10_000_000);
    traffic.reads(5, 100_000, cold);
    assert.equal(traffic.promoted.length, 0);
    const startMs = traffic.nowMs;
    traffic.reads(1, 100_000, () => (random.below(50) === 0 ? 'famous' : cold()));
    assert.deepEqual(
      traffic.promoted.map(({ key }) => key),
      ['famous'],
    );
    assert.ok(traffic.promoted[0].atMs - startMs < 1000);
    const [{ reads }] = traffic.hotKeys.list();
    assert.ok(reads > 1000 && reads < 3000, `${reads} of 2,000 a second`);
    traffic.reads(20, 1000, cold);
    assert.equal(traffic.demotions, 1);
  });

  it('lists keys that clients keep near by their near hits', () => {
    const traffic = new Traffic();
    for (let i = 0; i < 50; i++) {
      traffic.hotKeys.addNearHits(0, 'near', 300);
      traffic.reads(0.1, 1000, () => 'far');
    }
    const [near, far, ...others] = traffic.hotKeys.topWithNearHits(3, 'operations');
    assert.deepEqual([near.key, near.isHot, Math.round(near.nearHits / 1000)], ['near', true, 3]);
    assert.deepEqual([far.key, far.isHot, far.nearHits, others], ['far', true, 0, []]);
    assert.deepEqual(
      traffic.hotKeys.topWithNearHits(1, 'bytes').map(({ key }) => key),
      ['far'],
    );
    assert.deepEqual(traffic.top(3), ['far']);
  });

  it('does not change when 10,000 keys a second are each in demand for a moment', () => {
    const traffic = new Traffic();
    let reads = 0;
    traffic.reads(10, 100_000, () => `key${Math.floor(reads++ / 10)}`);
    assert.equal(traffic.promoted.length, 0);
  });

  it('counts every key of a command, reads and writes apart, and half of the bytes for each of two', () => {
    const traffic = new Traffic();
    traffic.send(command('mget'), () => ['a', 'b'], 100);
    traffic.send(command('set'), () => ['a', 'value']);
    traffic.send(command('lease.get'), () => ['a']);
    traffic.send(command('lease.get'), () => ['a', 'WRITE']);
    const [a, b] = traffic.hotKeys.top(2, 'operations');
    assert.deepEqual([a.key, a.reads, a.writes], ['a', 2, 2]);
    assert.deepEqual([b.key, b.reads, b.writes], ['b', 1, 0]);
    // *3 $4 MGET $1 a $1 b: 28 bytes
    assert.equal(b.bytes, (28 + 100) / 2);
  });

  it('records some keys of a long command, and knows their number', () => {
    const traffic = new Traffic();
    traffic.send(command('mget'), () => Array.from({ length: 6400 }, (_, i) => `key${i % 2}`));
    const rates = traffic.hotKeys.top(10, 'operations');
    assert.equal(
      rates.reduce((sum, { reads }) => sum + reads, 0),
      6400,
    );
    assert.ok(traffic.hotKeys.basis.samples <= 64);
  });

  it('records at most the given percentage of the commands, and nothing for top-k 0', () => {
    const traffic = new Traffic();
    traffic.hotKeys.samplingPercent = 10;
    traffic.tick();
    traffic.reads(5, 10_000, () => 'key');
    const { samples, operations } = traffic.hotKeys.basis;
    assert.ok(samples > 3000 && samples < 5000, `${samples}`);
    assert.ok(Math.abs(operations - 10_000) < 1000, `${operations}`);
    traffic.hotKeys.topK = 0;
    assert.deepEqual(traffic.hotKeys.list(), []);
    traffic.reads(1, 10_000, () => 'key');
    assert.deepEqual(traffic.hotKeys.basis, { samples: 0, seconds: 0, operations: 0 });
    traffic.hotKeys.topK = 1;
    traffic.reads(1, 10_000, () => 'key');
    assert.deepEqual(traffic.top(10), ['key']);
  });
});
