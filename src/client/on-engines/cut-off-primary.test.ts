/** Tests whole caches on a primary that is cut off from its cluster. It still has values, but may have a successor. */
import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { test } from 'vitest';
import { array } from '../../engines/routing/cluster/fake-cluster.testkit.js';
import type { Cache } from '../cache.js';
import type { CacheBehavior } from '../options/cache-options.js';
import { lateOutcome, outcome, type Stage, withCache, withCluster } from './cluster-stage.testkit.js';

const CUT_OFF_MS = 2_000;
const STALE_MS = 60_000;
const ANSWERS: Record<string, string> = {
  fresh: array('hit', '"old"', 1_000, 1, CUT_OFF_MS),
  other: array('hit', '"older"', 1_000, 1, CUT_OFF_MS),
  'user:7': array('hit', '"old"', 1_000, 1, CUT_OFF_MS),
  stale: array('refresh', '"old"', STALE_MS, 1, 'token', CUT_OFF_MS),
  missing: array('load', 'token', 5_000, CUT_OFF_MS),
};

function withCutOff(
  behavior: CacheBehavior,
  body: (cache: Cache, stage: Stage) => Promise<void>,
): Promise<void> {
  return withCluster((stage) => {
    stage.p.answer = ([command, key]) => {
      if (command === 'LEASE.GET') return ANSWERS[key];
      return command === 'LEASE.FILL' ? '-CUTOFF this node may not write at present\r\n' : ':0\r\n';
    };
    return withCache(stage, behavior, async (cache) => {
      // The first read waits, in case the primary is only pausing.
      await lateOutcome(stage, cache.get('fresh'));
      await body(cache, stage);
    });
  });
}

function fail(): never {
  throw new Error('The database is down.');
}

test('every read runs its loader, whatever the primary has and whatever grace period is set', async () => {
  await withCutOff({ staleWhileRevalidate: '1h' }, async (cache, { p, passes }) => {
    const errors: Error[] = [];
    cache.on('cacheError', ({ error }) => errors.push(error));
    for (const key of Object.keys(ANSWERS))
      for (const row of [1, 2]) assert.equal(await cache.getOrLoad(key, () => row), row, key);
    assert.deepEqual(await cache.getMany(['fresh', 'stale']), [undefined, undefined]);
    assert.equal((await cache.getOrTicket('fresh')).value, undefined);
    await assert.rejects(cache.peek('fresh'), { code: 'BEHIND' });
    assert.doesNotMatch(inspect(errors[0], { showHidden: true, depth: 5 }), /'"?old/);
    await passes(() => p.asked.some((line) => line.startsWith('LEASE.FAIL stale')), 'the lease is released');
  });
});

test('the value stands in for a loader that fails, but not for one that answers', async () => {
  await withCutOff({}, async (cache) => {
    const outcomes: string[] = [];
    assert.equal(await cache.getOrLoad('fresh', fail, { onOutcome: (it) => outcomes.push(it) }), 'old');
    assert.deepEqual([outcomes, cache.stats().staleHits], [['stale'], 1]);
    assert.deepEqual(await cache.getOrLoadMany(['fresh', 'other'], fail), ['old', 'older']);
    const refuse = () => Promise.reject(Object.assign(new Error('Gone.'), { status: 404 }));
    await assert.rejects(cache.getOrLoad('fresh', refuse), /Gone/);
    await assert.rejects(cache.getOrLoad('stale', fail), /is down/);
    assert.equal(await cache.getOrLoad('stale', fail, { staleIfError: '1h' }), 'old');
  });
});

test('the value does not stand in for a forced call, an aborted one, or one whose schema rejects it', async () => {
  await withCutOff({}, async (cache, stage) => {
    const forced = await lateOutcome(stage, cache.getOrLoad('fresh', fail, { forceFresh: true }));
    assert.match(String(forced.error), /is down/);
    const controller = new AbortController();
    const abort = () => controller.abort(new Error('The user has left.'));
    await assert.rejects(cache.getOrLoad('fresh', abort, { signal: controller.signal }), /has left/);
    const validate = () => ({ issues: [{ message: 'Never.' }] });
    const part = cache.part('user:', { schema: { '~standard': { validate } } });
    await assert.rejects(part.getOrLoad(7, fail), /is down/);
  });
});

test('the value stands in for a load that is shed or slow, also for a caller that waits for its turn', async () => {
  await withCutOff({ groups: { default: { cap: 1, maxQueued: 0 } } }, async (cache, stage) => {
    let end: (() => void) | undefined;
    const hang = () => new Promise<void>((resolve) => (end = resolve)).then(fail);
    const slow = cache.getOrLoad('fresh', hang, { softTimeout: '50ms' });
    assert.equal((await lateOutcome(stage, slow)).value, 'old');
    assert.equal(await cache.getOrLoad('other', () => 'new'), 'older');
    assert.equal(cache.stats().shed, 1);
    const { around } = cache.stats();
    const next = outcome(cache.getOrLoad('fresh', fail));
    await stage.passes(() => cache.stats().around > around, 'the call waits for the running loader');
    end?.();
    assert.equal((await next).value, 'old');
  });
});

test('a value that is built from such a fallback is not stored', async () => {
  await withCutOff({}, async (cache, stage) => {
    const { answer } = stage.p;
    stage.p.answer = (words) =>
      words[1] === 'page' && words[0] === 'LEASE.GET' ? array('load', 'token', 5_000) : answer(words);
    const page = await lateOutcome(
      stage,
      cache.getOrLoad('page', () => cache.getOrLoad('fresh', fail)),
    );
    await lateOutcome(stage, cache.settled());
    assert.equal(page.value, 'old');
    assert.ok(!stage.p.asked.some((line) => line.startsWith('LEASE.FILL')));
  });
});
