import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UnsentValues } from './unsent-values.js';

test('values of a key are due in their order, and what waits comes after them', async () => {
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
  // Nobody has asked for it yet.
  tags[1].reject(new Error('no answer'));
  await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(done, []);
  tags[0].resolve('a');
  await Promise.all([...values, waiting, unsent.allSent()]);
  assert.deepEqual(done, ['a', '1 failed', 'c', 'later']);
  assert.equal(unsent.sent('k'), undefined);
});
