import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type TestContext, test } from 'vitest';
import { AdapterApi } from '../../client/adapter-api.js';
import { ClientError, createCache, ReplyFailure } from '../../client/index.js';
import { warningsOf } from '../../engines/errors/warnings.testkit.js';
import { PendingInvalidations } from './pending-invalidations.js';
import type { TagRecords } from './tag-records.js';

function invalidationsWith(t: TestContext, invalidate: TagRecords['invalidate']): PendingInvalidations {
  const cache = createCache({ memory: { maxBytes: '1mb' }, invalidationDeadline: '50ms' });
  t.onTestFinished(() => cache.close());
  return new PendingInvalidations(new AdapterApi(cache), { invalidate } as TagRecords);
}

test('a call waits for the first attempt that begins after it, and for no later one', async (t) => {
  const acknowledge: (() => void)[] = [];
  const invalidations = invalidationsWith(t, () => new Promise((resolve) => acknowledge.push(resolve)));
  const ended: string[] = [];
  for (const call of ['first', 'second', 'third']) {
    void invalidations.add('red', 0).then(() => ended.push(call));
    await nextTurn();
  }
  acknowledge[0]();
  await nextTurn();
  assert.deepEqual([ended, invalidations.affects(['red'])], [['first'], true]);
  acknowledge[1]();
  await nextTurn();
  assert.deepEqual([ended, invalidations.affects(['red'])], [['first', 'second', 'third'], false]);
});

test('close waits for a retry, and a transaction defers the first attempt', async () => {
  const cache = createCache({ memory: { maxBytes: '1mb' } });
  let attempts = 0;
  const invalidate = async (): Promise<void> => {
    if (++attempts === 1) throw new ClientError('DEADLINE', 'Too late.');
  };
  const invalidations = new PendingInvalidations(new AdapterApi(cache), { invalidate } as never);
  await cache.transaction(async () => {
    await invalidations.add('red', 0);
    assert.equal(attempts, 0);
  });
  assert.equal(attempts, 1);
  await cache.close();
  assert.equal(attempts, 2);
});

test('an invalidation that the server refuses causes a warning, but an outage does not', async (t) => {
  const invalidations = invalidationsWith(t, async (_calls, tag) => {
    throw tag === 'denied'
      ? new ReplyFailure('DEL', 'NOPERM no', 'NOPERM')
      : new ClientError('DEADLINE', 'Too late.');
  });
  const warningsFor = (tag: string) => warningsOf('CACHE_ERROR', () => invalidations.add(tag, 0));
  assert.deepEqual(await warningsFor('late'), []);
  assert.match(
    String(await warningsFor('denied')),
    /refused to invalidate the Next.js tag 'denied': NOPERM no$/,
  );
  assert.equal(invalidations.limit('fresh', ['denied']), 'expired');
});
