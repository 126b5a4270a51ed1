import assert from 'node:assert/strict';
import { test } from 'vitest';
import { TimeSlicedQueue } from './time-sliced-queue.js';

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test('items are processed in order, also those added in the meantime', async () => {
  const done: number[] = [];
  const queue = new TimeSlicedQueue<number>(1000, (one) => {
    done.push(one);
    if (one < 4) queue.push(one + 4);
    return true;
  });
  for (const one of [0, 1, 2, 3]) queue.push(one);
  assert.deepEqual(done, [], 'no item is processed within the call');
  while (done.length < 8) await nextTurn();
  assert.deepEqual(done, [0, 1, 2, 3, 4, 5, 6, 7]);
});

test('a turn ends with the item that exceeds its time', async () => {
  const turns: number[][] = [[]];
  const queue = new TimeSlicedQueue<number>(1, (one) => {
    turns.at(-1)?.push(one);
    for (const endMs = performance.now() + 2; performance.now() < endMs; );
    return true;
  });
  for (const one of [0, 1, 2]) queue.push(one);
  while (turns.flat().length < 3) {
    await nextTurn();
    turns.push([]);
  }
  assert.deepEqual(
    turns.filter((turn) => turn.length > 0),
    [[0], [1], [2]],
  );
});

test('an unfinished item is first in the next turn', async () => {
  const done: string[] = [];
  const left = new Map([['a', 3]]);
  const queue = new TimeSlicedQueue<string>(1000, (one) => {
    done.push(one);
    left.set(one, (left.get(one) ?? 1) - 1);
    return left.get(one) === 0;
  });
  queue.push('a');
  queue.push('b');
  await nextTurn();
  queue.push('c');
  while (done.length < 5) await nextTurn();
  assert.deepEqual(done, ['a', 'a', 'a', 'b', 'c']);
});

test('cleared items are not processed', async () => {
  const done: number[] = [];
  const queue = new TimeSlicedQueue<number>(1000, (one) => done.push(one) > 0);
  queue.push(1);
  queue.clear();
  await nextTurn();
  queue.push(2);
  await nextTurn();
  await nextTurn();
  assert.deepEqual(done, [2]);
});
