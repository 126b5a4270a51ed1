/** Warnings are emitted once per process, so the mistakes are made in a process of their own. */
import assert from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';
import { runProgram } from '../harness/run-program.js';

const expected: Record<string, RegExp> = {
  'no mistake': /^$/,
  'a number as a tag': /^NUTHATCH_CACHE_ERROR .*'a\\nb'.*ctx\.tags must be .* is \[7\]/,
  'an unknown duration': /^NUTHATCH_CACHE_ERROR .*ctx\.ttl must be a duration, but is "10 moons"/,
  'too many tags': /^NUTHATCH_CACHE_ERROR .*add up to 501/,
  'a value that is too large': /^NUTHATCH_CACHE_ERROR .*does not fit/,
  'a rejection that nothing awaits': /^NUTHATCH_UNAWAITED_REJECTION .*key/,
  'an option that reads ignore': /^NUTHATCH_IGNORED_OPTION get, getMany and has .*forceFresh.*getOrLoad/,
  'an option that invalidations ignore': /^NUTHATCH_IGNORED_OPTION Invalidations .*option tags/,
  'a ttl in seconds': /^NUTHATCH_TTL_IN_SECONDS .*'600s'/,
  'keys that were not asked for': /^NUTHATCH_UNASKED_KEYS .*"Ada".*"ada"/,
  'a slow query with the default wait': /^NUTHATCH_SLOW_TICKET Several callers have queried 'slow'/,
  'an unknown event': /^NUTHATCH_UNKNOWN_EVENT .*Did you mean 'cacheError'/,
};

test('each mistake that would go unnoticed causes one warning', async () => {
  const program = fileURLToPath(new URL('./mistaken-process.js', import.meta.url));
  const warnings: Record<string, string[]> = JSON.parse(await runProgram(process.execPath, [program]));
  assert.deepEqual(Object.keys(warnings), Object.keys(expected));
  for (const [mistake, [first = '', ...more]] of Object.entries(warnings)) {
    assert.match(first, expected[mistake], mistake);
    assert.deepEqual(more, [], mistake);
  }
});
