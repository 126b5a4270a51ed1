import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { test } from 'vitest';
import { QueryContext, runApart } from './query-contexts.js';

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
