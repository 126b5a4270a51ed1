import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError, type EngineSource, type KeyMarks } from '../../engines/index.js';
import { BatchWindows } from '../batch/batch-windows.js';
import { CacheWorld, read } from '../cache-world.testkit.js';
import { Dispatcher } from './key-order-dispatcher.js';

/** Returns a dispatcher for which the key k has a waiting increment, a waiting batch and a pending invalidation. */
function withWaitingCalls() {
  const { time } = new CacheWorld();
  const steps: string[] = [];
  const sending = (step: string) => async () => void steps.push(step);
  const waiting = new Set(['increment', 'retry']);
  const batches = new BatchWindows({ keys: 1, bytes: 1_000 });
  const dispatcher: Dispatcher = new Dispatcher({
    source: {} as EngineSource,
    marks: {} as KeyMarks,
    batches,
    increments: () => ({
      sendForKey: (name) => {
        if (name === 'k' && waiting.delete('increment'))
          void dispatcher.change(name, { kind: 'increment', send: sending('increment'), isLate: true });
      },
      sendWithPrefix: assert.fail,
      sendWithTag: assert.fail,
    }),
    forget: (name) => name === 'k' && steps.at(-1) !== 'forget' && steps.push('forget'),
    retryInvalidation: (name) => {
      if (name === 'k' && waiting.delete('retry')) void dispatcher.retry(name, sending('retry'));
    },
    time,
    prefix: '',
    deadlineMs: 200,
    isBypassed: () => false,
  });
  const unanswered = new Promise(() => {});
  void batches.run({
    prefix: '',
    tags: [],
    unsent: new Map([
      ['first', 0],
      ['k', 0],
    ]),
    start: (key) => ({
      done: key === 'k' ? dispatcher.change(key, { kind: 'set', send: sending('batch') }) : unanswered,
      bytes: 0,
    }),
  });
  return { dispatcher, steps, sending, sent: () => steps.filter((step) => step !== 'forget') };
}

test('a new kind of write comes after all calls that are waiting, without asking for that', async () => {
  const { dispatcher, sending, sent } = withWaitingCalls();
  await dispatcher.change('k', { send: sending('new write') });
  assert.deepEqual(sent(), ['retry', 'increment', 'batch', 'new write']);
});

test('a late write comes before the calls that are waiting, and its key is forgotten before and after it', async () => {
  const { dispatcher, steps, sending } = withWaitingCalls();
  await dispatcher.change('k', { kind: 'delete', send: sending('late delete'), isLate: true });
  assert.deepEqual(steps, ['forget', 'late delete', 'forget']);
});

test('the delete after a failed set does not undo a later batch', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  cache.on('cacheError', () => {});
  world.failure = new ClientError('DEADLINE', 'The server has not answered.', { mayHaveRun: true });
  world.answerMs = 5;
  const failed = cache.set('k', 'first');
  world.failure = undefined;
  world.answerMs = 50;
  const keys = [...Array.from({ length: 2_500 }, (_, i) => `other:${i}`), 'k'];
  await read(world, Promise.all([failed, cache.setMany(new Map(keys.map((key) => [key, 'second'])))]));
  assert.equal(await read(world, cache.get('k')), 'second');
});

test('the delete at the end of writeThrough does not undo a later increment that is still waiting', async () => {
  for (const write of [() => undefined, () => assert.fail('The database has refused the write.')]) {
    const world = new CacheWorld();
    const cache = world.cache();
    cache.writeThrough('k', () => world.after(10, write)).catch(() => {});
    assert.equal(await read(world, cache.increment('k', 1, { combineWithin: 100 })), 1);
    assert.equal(await read(world, cache.get('k')), 1);
  }
});
