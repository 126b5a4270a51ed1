import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { type LoadStart, RETENTION_MS, UnstoredValues } from './unstored-values.pure.js';

test('remembers a value until RETENTION_MS after its load began', () => {
  const unstored = new UnstoredValues<string>();
  assert.equal(unstored.get('a', RETENTION_MS, 0), undefined);
  const start = unstored.begin(100);
  unstored.remember('a', 'v', 10, start, 700);
  assert.equal(unstored.get('a', RETENTION_MS, 99 + RETENTION_MS), 'v');
  assert.equal(unstored.get('b', RETENTION_MS, 99 + RETENTION_MS), undefined);
  assert.equal(unstored.get('a', RETENTION_MS, 100 + RETENTION_MS), undefined);
  unstored.remember('a', 'late', 10, start, 100 + RETENTION_MS);
  assert.equal(unstored.get('a', RETENTION_MS, 0), undefined, 'a load that took too long is not kept');
});

test("returns a value only if it is no older than the node's own data may be", () => {
  const unstored = new UnstoredValues<string>();
  unstored.remember('a', 'v', 10, unstored.begin(100), 150);
  assert.equal(unstored.get('a', 99, 200), undefined);
  assert.equal(unstored.get('a', 100, 200), 'v');
});

test('evicts old values to stay within its memory limit, and ignores very large values', () => {
  const unstored = new UnstoredValues<number>();
  for (let i = 0; i < 100; i++) unstored.remember(`k${i}`, i, 100_000, unstored.begin(0), 0);
  const left = Array.from({ length: 100 }, (_, i) => i).filter(
    (i) => unstored.get(`k${i}`, RETENTION_MS, 1) !== undefined,
  );
  assert.ok(left.length * 100_000 <= 4 * 2 ** 20 && left.length > 30, `${left.length} are kept`);
  assert.equal(left.at(-1), 99, 'the newest value remains');
  unstored.remember('large', 1, 2 ** 20, unstored.begin(0), 0);
  assert.equal(unstored.get('large', RETENTION_MS, 1), undefined);
});

test('never returns a value whose load began before an invalidation or too long ago', () => {
  const key = fc.constantFrom('a', 'b', 'c');
  const step = fc.oneof(
    { weight: 4, arbitrary: fc.record({ what: fc.constantFrom('begin', 'keep', 'get' as const), key }) },
    { weight: 1, arbitrary: fc.record({ what: fc.constantFrom('invalidate', 'invalidateAll'), key }) },
    { weight: 2, arbitrary: fc.record({ what: fc.constant('pass'), key, ms: fc.nat(300) }) },
  );
  let returned = 0;
  fc.assert(
    fc.property(fc.array(step, { minLength: 40, maxLength: 60 }), (steps) => {
      const unstored = new UnstoredValues<LoadStart>();
      const inFlight = new Map<string, LoadStart[]>();
      /** The step at which each key was last invalidated. */
      const invalid = new Map<string, number>();
      const begun = new Map<LoadStart, number>();
      let now = 0;
      for (const [at, one] of steps.entries()) {
        if (one.what === 'pass') now += 'ms' in one ? one.ms : 0;
        else if (one.what === 'begin') {
          const start = unstored.begin(now);
          begun.set(start, at);
          inFlight.set(one.key, [...(inFlight.get(one.key) ?? []), start]);
        } else if (one.what === 'keep') {
          const start = inFlight.get(one.key)?.shift();
          if (start !== undefined) unstored.remember(one.key, start, 10, start, now);
        } else if (one.what === 'get') {
          const start = unstored.get(one.key, RETENTION_MS, now);
          if (start === undefined) continue;
          returned++;
          assert.ok(now - start.startMs < RETENTION_MS);
          assert.ok((begun.get(start) ?? 0) > (invalid.get(one.key) ?? -1));
        } else {
          for (const each of one.what === 'invalidate' ? [one.key] : ['a', 'b', 'c']) invalid.set(each, at);
          if (one.what === 'invalidate') unstored.invalidate(one.key);
          else unstored.invalidateAll();
        }
      }
    }),
    { numRuns: 300 },
  );
  assert.ok(returned > 100, `only ${returned} values were returned`);
});
