import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { test } from 'vitest';
import { MemoryReturn } from './memory-return.js';

const MIB = 2 ** 20;

/** The store drops all of its unused memory in one step. `collections` has the functions that end the collections. */
function setUp(returnableBytes: number) {
  const store = {
    returnableBytes,
    droppedChunks: 0,
    shrink(): boolean {
      if (store.returnableBytes === 0) return false;
      store.returnableBytes = 0;
      store.droppedChunks++;
      return true;
    },
  };
  const collections: (() => void)[] = [];
  const memory = new MemoryReturn(store, () => new Promise((resolve) => collections.push(resolve)));
  const tick = (nowMs: number): void => {
    memory.tick(nowMs);
    while (memory.step());
  };
  return { store, collections, memory, tick };
}

test('memory is returned once it has been unused for 10 s in a row', () => {
  const { store, collections, tick } = setUp(100 * MIB);
  tick(0);
  store.returnableBytes = 0;
  tick(5000);
  store.returnableBytes = 100 * MIB;
  for (const nowMs of [6000, 15_900]) tick(nowMs);
  assert.deepEqual([store.droppedChunks, collections.length], [0, 0]);
  for (const nowMs of [16_000, 16_100]) tick(nowMs);
  assert.deepEqual([store.droppedChunks, collections.length], [1, 1]);
});

test('a little memory is returned only by a purge', () => {
  const { store, collections, memory, tick } = setUp(MIB);
  for (const nowMs of [0, 60_000]) tick(nowMs);
  assert.deepEqual([store.droppedChunks, collections.length], [0, 0]);
  memory.purge();
  tick(60_100);
  assert.deepEqual([store.droppedChunks, collections.length], [1, 1]);
});

test('chunks that are dropped during a collection get one more after it', async () => {
  const { store, collections, tick } = setUp(0);
  for (const nowMs of [0, 100, 200]) {
    store.droppedChunks++;
    tick(nowMs);
  }
  assert.equal(collections.length, 1);
  for (const nowMs of [300, 400]) {
    collections.at(-1)?.();
    await nextTurn();
    tick(nowMs);
    assert.equal(collections.length, 2);
  }
});
