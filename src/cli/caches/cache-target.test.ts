import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type CacheFlags, cacheTarget } from './cache-target.js';

const OF_APPLICATION = 'redis://cache:7000/2';

test.for<[CacheFlags, string, string[]]>([
  [{}, OF_APPLICATION, []],
  [{ url: ['redis://other'] }, 'redis://other', []],
  [{ port: '7001' }, 'redis://node:7001/0', []],
  [{ host: 'other' }, 'redis://other:6379/0', []],
  [{ db: '3' }, OF_APPLICATION, ['--db cannot be combined with NUTHATCH_URL. Put the number in the URL.']],
])('with NUTHATCH_URL, the flags %j lead to %s', ([flags, url, expected]) => {
  const variables = { NUTHATCH_URL: `"${OF_APPLICATION}"`, NUTHATCH_HOST: 'node' };
  const problems: string[] = [];
  const { urls } = cacheTarget({ ...flags, prefix: false }, variables, problems);
  assert.deepEqual([urls, problems], [[url], expected]);
});
