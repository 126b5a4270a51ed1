// @runs in the background
/** Measures what the counts of hot keys take. */
import assert from 'node:assert/strict';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { test } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { KeyLoads } from './index.js';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

const INSTANCES = 4;
/** Each has more than a thousandth of the load, so all names are kept that have room. */
const KEYS = 1000;

/** Waits until no more memory is freed, which takes some time after a collection. */
async function usedBytes(): Promise<number> {
  let least = Number.POSITIVE_INFINITY;
  for (let left = 5; left > 0; left--) {
    collectGarbage();
    await new Promise((resolve) => setTimeout(resolve, 10));
    const { heapUsed, external } = process.memoryUsage();
    if (heapUsed + external > least - 10_000) continue;
    least = heapUsed + external;
    left = 5;
  }
  return least;
}

function filled(keyLength: number): KeyLoads {
  const loads = new KeyLoads(new KeyHash(1, 2), new Random(3), 0);
  const key = Block.ofLength(keyLength);
  for (let i = 0; i < 2 * KEYS; i++) {
    key.view.setInt32(0, i % KEYS);
    loads.record(0, key, 0, keyLength, 1, 100, false);
  }
  return loads;
}

test('the counts take less than half a MiB, whatever the length of the keys', async () => {
  let kept: KeyLoads[] = [];
  for (const length of [16, 250, 4000]) {
    kept = [];
    const before = await usedBytes();
    kept = Array.from({ length: INSTANCES }, () => filled(length));
    const bytes = ((await usedBytes()) - before) / INSTANCES;
    assert.ok(bytes > 100_000 && bytes < 2 ** 19, `${bytes} bytes with keys of ${length}`);
  }
  assert.equal(kept.length, INSTANCES);
});
