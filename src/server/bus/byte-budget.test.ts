import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ByteBudget } from './byte-budget.js';

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test('all senders share the bytes of a turn; the others continue in later turns, in the order of asking', async () => {
  const budget = new ByteBudget(10);
  const done: string[] = [];
  const worker = (name: string, pieces: number): (() => void) => {
    let left = pieces;
    const go = (): void => {
      for (; left > 0; left--) {
        if (!budget.hasLeft) {
          budget.wait(go);
          return;
        }
        budget.take(5);
        done.push(name);
      }
    };
    return go;
  };
  for (const go of [worker('a', 5), worker('b', 3), worker('c', 1)]) go();
  const seen: string[] = [];
  while (done.length > 0) {
    seen.push(done.splice(0).join(''));
    await nextTurn();
  }
  assert.deepEqual(seen, ['aa', 'aa', 'bb', 'ca', 'b']);
});

test('a sender that waits twice is resumed once', async () => {
  const budget = new ByteBudget(1);
  budget.take(1);
  let times = 0;
  const go = (): void => void times++;
  budget.wait(go);
  budget.wait(go);
  await nextTurn();
  await nextTurn();
  assert.equal(times, 1);
});
