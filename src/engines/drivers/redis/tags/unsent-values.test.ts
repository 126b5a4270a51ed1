import assert from 'node:assert/strict';
import { test } from 'vitest';
import { UnsentValues } from './unsent-values.js';

test('the values of a key are sent in order, and waiting calls are sent after them', async () => {
  const unsent = new UnsentValues();
  const done: string[] = [];
  const tags: { resolve(text: string): void; reject(error: Error): void }[] = [];
  const values = [0, 1, 2].map((i) => {
    const opened = new Promise<string>((resolve, reject) => tags.push({ resolve, reject }));
    return unsent.add('k', opened).then(
      (text) => done.push(text),
      () => done.push(`${i} failed`),
    );
  });
  const waiting = unsent.sent('k')?.then(() => done.push('later'));
  assert.equal(unsent.sent('other'), undefined);
  tags[2].resolve('c');
  // Nothing is awaiting this promise yet, so its rejection must not count as unhandled.
  tags[1].reject(new Error('no answer'));
  await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(done, []);
  tags[0].resolve('a');
  await Promise.all([...values, waiting, unsent.allSent()]);
  assert.deepEqual(done, ['a', '1 failed', 'c', 'later']);
  assert.equal(unsent.sent('k'), undefined);
});
