import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createLru } from './create-lru.js';
import { LruOptionsError, lruDefaults, resolveByteOptions, resolveEntryOptions } from './options.js';
import { runLater } from './run-later.js';

function problemsOf(options: unknown): readonly string[] {
  try {
    createLru(options as { maxEntries: number });
  } catch (error) {
    assert.ok(error instanceof LruOptionsError);
    assert.equal(error.code, 'LRU_OPTIONS');
    assert.equal(error.retryable, false);
    for (const problem of error.problems) assert.ok(error.message.includes(problem));
    return error.problems;
  }
  throw new Error('no error');
}

test('defaults are filled in, and cannot be changed', () => {
  const resolved = resolveEntryOptions({ maxEntries: 5 });
  assert.deepEqual(
    { ...resolved },
    {
      maxEntries: 5,
      ttlMs: Number.POSITIVE_INFINITY,
      now: lruDefaults.now,
      onEvict: undefined,
      later: runLater,
    },
  );
  assert.ok(Object.isFrozen(resolved) && Object.isFrozen(lruDefaults));
  assert.equal(resolveByteOptions({ maxBytes: '1mb', values: 'string', ttl: '5m' }).ttlMs, 300_000);
});

test('all problems are reported together, each with its value and a remedy', () => {
  assert.deepEqual(problemsOf({ maxEntries: 0, ttl: '5 moons', now: 7, onEvict: 'log', max: 10 }), [
    'maxEntries must be an integer from 1 to 8388608, but is 0.',
    "ttl must be a duration above 0, but is '5 moons'. Pass milliseconds, or a number with ms, s, m, h, d or w such as '5m'.",
    'now must be a function that returns milliseconds, but is 7.',
    "onEvict must be a function, but is 'log'.",
    'max is not an option of this kind of cache. The options are maxEntries, now, onEvict, ttl.',
  ]);
  assert.deepEqual(problemsOf({ maxBytes: '10kb', values: 'json', ttl: 0 }), [
    "maxBytes must be a size from 65536 (64kb) to 34359738368 (32gb), but is '10kb'. Pass bytes, or a number with b, kb, mb or gb such as '64mb'.",
    "values must be 'string' or 'bytes', but is 'json'. To store other values, use maxEntries instead of maxBytes.",
    "ttl must be a duration above 0, but is 0. Pass milliseconds, or a number with ms, s, m, h, d or w such as '5m'.",
  ]);
});

test('exactly one of maxEntries and maxBytes must be given', () => {
  assert.match(problemsOf({}).join(), /^Exactly one of maxEntries and maxBytes must be set, but neither is/);
  assert.match(
    problemsOf({ maxEntries: 1, maxBytes: 1e6 }).join(),
    /^Exactly one of maxEntries and maxBytes must be set, but both are/,
  );
  assert.match(problemsOf(undefined).join(), /^The options must be an object\. Received undefined/);
  assert.match(
    problemsOf({ maxEntries: 5, values: 'string' }).join(),
    /^values is not an option of this kind of cache/,
  );
});

test('values at the limits are accepted, values beyond them are not', () => {
  for (const maxEntries of [1, 2 ** 23]) resolveEntryOptions({ maxEntries });
  for (const maxEntries of [-1, 1.5, Number.NaN, 2 ** 23 + 1, '5' as unknown as number])
    assert.equal(problemsOf({ maxEntries }).length, 1);
  for (const maxBytes of [65_536, 2 ** 35]) resolveByteOptions({ maxBytes, values: 'bytes' });
  for (const maxBytes of [65_535, 2 ** 35 + 1, Number.NaN, 'lots'])
    assert.equal(problemsOf({ maxBytes, values: 'bytes' }).length, 1);
});
