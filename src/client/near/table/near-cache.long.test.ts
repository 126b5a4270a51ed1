import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { tagName } from '../../../engines/keys/tag-names.pure.js';
import { stringBytes } from '../../values/heap-bytes.pure.js';
import { MIN_NEAR_BYTES, NearCache } from './near-cache.pure.js';
import { newestFirst, verifyNearCache } from './near-checks.testkit.js';
import { NearModel } from './near-model.testkit.js';
import { NearStamps } from './near-race-guard.pure.js';
import { tagsBytes } from './tagged-slots.pure.js';

const fixedBytes = new NearCache<object>(MIN_NEAR_BYTES).stats().bytes;
/** The bytes that are counted for each entry besides key and value. */
const entryBytes = (() => {
  const near = new NearCache<object>(MIN_NEAR_BYTES);
  near.enter('', { handle: {}, valueBytes: 0, node: 0, freshUntilMs: 1, tags: [] }, near.stamp(), 0);
  return near.stats().bytes - fixedBytes - stringBytes('');
})();

/** These names are in different buckets, because the model has no hash collisions. near-race-guard.test.ts covers those. */
const keys = Array.from({ length: 9 }, (_, n) => `k${n}`);
/** Another client may name a tag like a key. */
const tags = [tagName('', 'a'), tagName('', 'b'), 'k0'];
/** This tag stands for the tags of an entry if they are unknown. */
const anyTag = tagName('', '');
const names = [...new Set([...keys, ...tags, anyTag])];
const buckets = new NearStamps(128);
assert.equal(new Set(names.map((name) => buckets.bucketOf(name))).size, names.length);

const key = fc.constantFrom(...keys);
const node = fc.nat(2);
const lifetime = fc.constantFrom(0, 1, 3, 6, 100);
/** The last size is too large to be stored. About eight of the largest allowed values fill the cache. */
const valueBytes = fc.constantFrom(0, 100, 4000, 7000, 7900, 9000);
const value = fc.record({
  key,
  node,
  valueBytes,
  freshMs: lifetime,
  needsLoad: fc.boolean(),
  tags: fc.option(fc.array(fc.constantFrom(...tags), { maxLength: 3 }), { nil: undefined }),
  refreshMs: fc.option(lifetime, { nil: undefined }),
});
const operation = fc.oneof(
  { weight: 5, arbitrary: fc.record({ op: fc.constant('get' as const), key, canLoad: fc.boolean() }) },
  { weight: 6, arbitrary: fc.record({ op: fc.constant('enter' as const), value }) },
  { weight: 3, arbitrary: fc.record({ op: fc.constant('begin' as const), value }) },
  { weight: 3, arbitrary: fc.record({ op: fc.constant('finish' as const), at: fc.nat(9) }) },
  fc.record({ op: fc.constant('invalidate' as const), key }),
  fc.record({ op: fc.constant('invalidate' as const), key: fc.constantFrom(...tags) }),
  fc.record({ op: fc.constant('flushNode' as const), node }),
  fc.record({ op: fc.constant('wait' as const), ms: fc.integer({ min: 1, max: 4 }) }),
  fc.record({ op: fc.constant('invalidateAll' as const) }),
);

type Value = typeof value extends fc.Arbitrary<infer T> ? T : never;
type Operation = typeof operation extends fc.Arbitrary<infer T> ? T : never;

/** Applies the same operations to the near cache and to the model. */
class Pair {
  readonly near = new NearCache<object>(MIN_NEAR_BYTES);
  readonly model = new NearModel(MIN_NEAR_BYTES - fixedBytes);
  readonly #inFlight: { value: Value; stamp: number; modelStamp: number }[] = [];

  apply(step: Operation): void {
    const { near, model } = this;
    switch (step.op) {
      case 'get': {
        assert.equal(near.has(step.key, model.nowMs), model.has(step.key));
        const handle = near.get(step.key, model.nowMs, step.canLoad);
        const expected = model.get(step.key, step.canLoad);
        assert.equal(handle, expected.handle);
        if (handle !== undefined) assert.equal(near.isRefreshDue, expected.isRefreshDue);
        break;
      }
      case 'enter':
        this.#enter(step.value, near.stamp(), model.events.length);
        break;
      case 'begin':
        this.#inFlight.push({
          value: step.value,
          stamp: near.stamp(),
          modelStamp: model.events.length,
        });
        break;
      case 'finish': {
        const [one] = this.#inFlight.splice(step.at, 1);
        if (one !== undefined) this.#enter(one.value, one.stamp, one.modelStamp);
        break;
      }
      case 'invalidate':
        near.invalidate(step.key);
        model.note({ key: step.key });
        break;
      case 'flushNode':
        near.flushNode(step.node);
        model.note({ node: step.node });
        break;
      case 'invalidateAll':
        near.invalidateAll();
        model.note({});
        break;
      case 'wait':
        model.nowMs += step.ms;
        break;
    }
  }

  #enter(value: Value, stamp: number, modelStamp: number): void {
    const { near, model } = this;
    const { key, node, tags, needsLoad, freshMs, refreshMs } = value;
    const handle = {};
    const freshUntilMs = model.nowMs + freshMs;
    const refreshAtMs = refreshMs === undefined ? Number.POSITIVE_INFINITY : model.nowMs + refreshMs;
    const isIn = near.enter(
      key,
      {
        handle,
        valueBytes: value.valueBytes,
        node,
        freshUntilMs,
        needsLoad,
        tags,
        ...(refreshMs === undefined ? {} : { refreshAtMs }),
      },
      stamp,
      model.nowMs,
    );
    const stored = new Set(newestFirst(near));
    model.forgetDead((one) => stored.has(one));
    const bytes = entryBytes + stringBytes(key) + value.valueBytes + tagsBytes(tags ?? [anyTag]);
    const times = { freshUntilMs, refreshAtMs };
    const entry = { key, handle, node, tags, bytes, needsLoad, ...times, stamp: modelStamp };
    assert.equal(isIn, model.enter(entry, MIN_NEAR_BYTES / 8));
  }

  check(): void {
    const { near, model } = this;
    verifyNearCache(near);
    assert.deepEqual(
      newestFirst(near),
      model.entries.map((entry) => entry.key),
    );
    const stats = near.stats();
    assert.equal(stats.bytes, fixedBytes + model.bytes());
    assert.equal(stats.entries, model.entries.filter((entry) => model.isGood(entry.stamp, entry)).length);
    assert.deepEqual([stats.evictions, stats.refusedTickets], [model.evictions, model.refusedStamps]);
  }
}

test('behaves like a naive list for any sequence of operations', () => {
  fc.assert(
    fc.property(fc.array(operation, { maxLength: 150, size: 'max' }), (operations) => {
      const pair = new Pair();
      for (const step of operations) {
        pair.apply(step);
        pair.check();
      }
    }),
    { numRuns: Number(process.env['RUNS'] ?? 80) },
  );
});
