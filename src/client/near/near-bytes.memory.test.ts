/** The near cache takes no more memory than it counts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { textBytes } from './heap-bytes.pure.js';
import { NearCache } from './near-cache.pure.js';
import { usedBytes } from './used-bytes.testkit.js';

/** A handle as large as a settled promise. The test runner hooks promises, which makes them larger. */
class Handle {
  readonly value: string;
  readonly state = 0;

  constructor(value: string) {
    this.value = value;
  }
}

/** Handles with values of 64 characters, and keys as a connection reads them. */
function fill(near: NearCache<Handle>, count: number): void {
  for (let n = 0; n < count; n++) {
    const value = Buffer.from(`${n}`.padStart(64, '.')).toString();
    const handle = new Handle(value);
    const key = Buffer.from(`user:${n}`).toString();
    const entry = { handle, valueBytes: textBytes(value), node: n % 3, freshUntilMs: 1 };
    assert.ok(near.enter(key, entry, near.drawTicket(), 0));
  }
}

const maxBytes = 16 * 1024 ** 2;

// Just after the arrays have grown, after the Map has, and with three times as many entries as fit.
for (const entries of [16_000, 33_000, 140_000]) {
  test(`${entries} entries take no more than is counted`, () => {
    fill(new NearCache(maxBytes), 1000);
    const before = usedBytes();
    const near = new NearCache<Handle>(maxBytes);
    fill(near, entries);
    const taken = usedBytes() - before;
    const { bytes } = near.stats();
    assert.ok(bytes <= maxBytes);
    assert.ok(taken > bytes * 0.6 && taken < bytes * 1.02, `${taken} bytes taken, ${bytes} counted`);
  });
}

test('a key that was cut out of a long text does not keep that text in memory', () => {
  const near = new NearCache<Handle>(maxBytes);
  const before = usedBytes();
  for (let n = 0; n < 50; n++) {
    const page = Buffer.from(`${'.'.repeat(1024 ** 2)}product number ${n}`).toString();
    const entry = { handle: new Handle('v'), valueBytes: 16, node: 0, freshUntilMs: 1 };
    assert.ok(near.enter(page.slice(1024 ** 2), entry, near.drawTicket(), 0));
  }
  const taken = usedBytes() - before;
  assert.ok(taken < 5 * 1024 ** 2, `${taken} bytes taken by 50 short keys`);
});
