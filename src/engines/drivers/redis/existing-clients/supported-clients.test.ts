import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { test } from 'vitest';
import { warningsOf } from '../../../errors/warnings.testkit.js';
import { adapterFor } from './supported-clients.js';

test('only an ioredis client for Sentinel without failoverDetector causes a warning', async () => {
  const warningsFor = (options: object) =>
    warningsOf('NO_FAILOVER_DETECTOR', () => adapterFor(new Redis({ lazyConnect: true, ...options })));
  const sentinel = { sentinels: [{ port: 1 }], name: 'main' };
  assert.deepEqual(await warningsFor({}), []);
  assert.deepEqual(await warningsFor({ ...sentinel, failoverDetector: true }), []);
  assert.match((await warningsFor(sentinel)).join(), /failoverDetector: true/);
});
