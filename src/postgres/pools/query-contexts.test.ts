import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { test } from 'vitest';
import { addSingleClient, QueryContext, runApart } from './query-contexts.js';

test('a loader waits for something unknown only if another context wakes it, also while other loads run', async (t) => {
  const other = new QueryContext();
  void other.run(() => new Promise(() => {}));
  t.onTestFinished(() => other.end());
  const nestedRead = () => runApart(() => setImmediate(1));
  const foreign = setImmediate().then(() => setImmediate());
  const loaders = {
    'awaits a foreign promise': () => foreign,
    'returns a nested read': nestedRead,
    'awaits a nested read': async () => await nestedRead(),
    'returns a thenable': () => {
      const read = nestedRead();
      // biome-ignore lint/suspicious/noThenProperty: The queries of ORMs are such objects.
      return { then: read.then.bind(read) };
    },
    'starts a nested read, and returns a value': () => void nestedRead(),
  };
  const unknown: string[] = [];
  for (const [name, loader] of Object.entries(loaders)) {
    const context = new QueryContext();
    await context.run<unknown>(loader);
    if (context.hasWaitedForUnknown) unknown.push(name);
  }
  assert.deepEqual(unknown, ['awaits a foreign promise']);
});

test('a pool that hands over a single client wakes no load, but a batcher and another pool still do', async () => {
  const client = {};
  addSingleClient(client);
  /** Runs a loader whose promise is settled from outside. */
  const isUnknown = async (outcome: unknown, isAwaited = true): Promise<boolean> => {
    const context = new QueryContext();
    let settle = (): void => {};
    const loading = context.run(() => {
      const promise = new Promise((resolve, reject) => {
        settle = () => (outcome instanceof Error ? reject(outcome) : resolve(outcome));
      });
      return isAwaited ? promise : setImmediate();
    });
    settle();
    await loading.catch(() => {});
    return context.hasWaitedForUnknown;
  };
  assert.equal(await isUnknown(client), false);
  assert.equal(await isUnknown(undefined, false), false);
  // These are a client that is not tracked, a row that a batcher has not found, a row that is awaited later, and a failure.
  assert.equal(await isUnknown({}), true);
  assert.equal(await isUnknown(undefined), true);
  assert.equal(await isUnknown({ id: 1 }, false), true);
  assert.equal(await isUnknown(new Error('failed')), true);
});
