import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { Arena } from './arena.js';
import { type Ref, Store } from './index.js';
import { verifyStore } from './store-checks.testkit.js';

const MIB = 2 ** 20;

function newStore(maxBytes: number, pageBytes: number): Store {
  const store = new Store({ maxBytes, pageBytes, hash: new KeyHash(1, 2), random: new Random(5) });
  store.now = 1;
  return store;
}

/** How often the work accesses a cell. */
function cellAccesses(work: () => void): number {
  const { wordsOf } = Arena.prototype;
  let count = 0;
  Arena.prototype.wordsOf = function (ref) {
    count++;
    return wordsOf.call(this, ref);
  };
  try {
    work();
  } finally {
    Arena.prototype.wordsOf = wordsOf;
  }
  return count;
}

test('reading, writing, appending and setting an expiry take the same work in a value of ten times the size', () => {
  const [small, large] = [MIB, 10 * MIB].map((length) => {
    const store = newStore(16 * MIB, 4096);
    const byte = Block.of('x');
    let ref = store.set(0, byte, 0, 1, Block.ofLength(length), 0, length, 0);
    const use = (): void => {
      for (let i = 0; i < 100; i++) {
        store.copyValue(ref, length - 5000 * i - 1, 1, byte, 0);
        store.writeValue(ref, length - 3000 * i - 1, byte, 0, 1);
        ref = store.resizeValue(ref, store.valueLength(ref) + 300);
        ref = store.setExpiry(ref, i % 2 === 0 ? 1000 : 0);
      }
    };
    use();
    return cellAccesses(use);
  });
  assert.ok(large < 1.2 * small, `${small} accesses for the small value, and ${large} for the large one`);
});

test('long values keep their bytes while they are resized, replaced, moved and flushed', () => {
  const store = newStore(MIB, 1024);
  const random = new Random(7);
  const model = new Map<string, Buffer>();
  const bytesOf = (length: number): Buffer => Buffer.from(Array.from({ length }, () => random.below(256)));
  const change = (name: string, ref: Ref, value: Buffer): void => {
    const kind = random.below(10);
    if (kind === 0) {
      store.remove(ref);
    } else if (kind < 5) {
      const length = 1 + random.below(30_000);
      store.resizeValue(ref, length);
      model.set(name, Buffer.concat([value], length));
    } else {
      const at = random.below(value.length);
      const part = bytesOf(Math.min(300, value.length - at));
      store.writeValue(ref, at, new Block(part), 0, part.length);
      value.set(part, at);
    }
  };
  for (let step = 0; step < 4000; step++) {
    const name = `key:${random.below(20)}`;
    const key = Block.of(name);
    const ref = store.find(0, key, 0, name.length);
    if (ref === 0) {
      const value = bytesOf(1 + random.below(10_000));
      store.set(0, key, 0, name.length, new Block(value), 0, value.length, 0);
      model.set(name, value);
      continue;
    }
    const value = model.get(name) as Buffer;
    const at = random.below(value.length);
    const rest = Buffer.alloc(value.length - at);
    store.copyValue(ref, at, rest.length, new Block(rest), 0);
    assert.ok(rest.equals(value.subarray(at)), `step ${step}`);
    change(name, ref, value);
    if (step % 1500 === 0) store.flushAll();
    if (step % 20 !== 0) continue;
    // A smaller budget makes the store move cells out of pages that are partly empty.
    store.setMaxBytes(store.usedBytes - 8192);
    while (store.reclaim());
    store.setMaxBytes(MIB);
    verifyStore(store);
  }
  assert.ok(store.cellsMoved > 100);
});
