// @runs in the background
/** Checks that the near cache uses no more memory than it reports. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { NO_TAGS } from '../../../engines/keys/tag-names.pure.js';
import { stringBytes } from '../../values/heap-bytes.pure.js';
import { usedBytes } from '../../values/used-bytes.testkit.js';
import { NearCache } from './near-cache.pure.js';

/**
 * A handle with the size of a settled promise. Real promises are not used, since the test runner's hooks enlarge them.
 */
class Handle {
  readonly value: string;
  readonly state = 0;

  constructor(value: string) {
    this.value = value;
  }
}

/** Stores values of 64 characters. The strings are decoded from buffers, as they would be on a connection. */
function fill(near: NearCache<Handle>, count: number, entriesPerTag: number): void {
  for (let n = 0; n < count; n++) {
    const value = Buffer.from(`${n}`.padStart(64, '.')).toString();
    const handle = new Handle(value);
    const key = Buffer.from(`user:${n}`).toString();
    const tags =
      entriesPerTag === 0 ? NO_TAGS : [Buffer.from(`team:${Math.floor(n / entriesPerTag)}`).toString()];
    const entry = { handle, valueBytes: stringBytes(value), node: n % 3, freshUntilMs: 1, tags };
    assert.ok(near.enter(key, entry, near.stamp(), 0));
  }
}

const maxBytes = 16 * 1024 ** 2;

// These sizes are just after the arrays have grown, just after the Map has grown, and three times the capacity.
const cases = [16_000, 33_000, 140_000].flatMap((entries) => [0, 1, 2].map((perTag) => [entries, perTag]));

for (const [entries, perTag] of cases) {
  test(`${entries} entries, with ${perTag} for each tag, use no more memory than the near cache reports`, () => {
    fill(new NearCache(maxBytes), 1000, perTag);
    const before = usedBytes();
    const near = new NearCache<Handle>(maxBytes);
    fill(near, entries, perTag);
    const taken = usedBytes() - before;
    const { bytes } = near.stats();
    assert.ok(bytes <= maxBytes);
    assert.ok(taken > bytes * 0.6 && taken < bytes * 1.02, `${taken} bytes taken, ${bytes} counted`);
  });
}

test('a key that is a slice of a long string does not keep that string in memory', () => {
  const near = new NearCache<Handle>(maxBytes);
  const before = usedBytes();
  for (let n = 0; n < 50; n++) {
    const page = Buffer.from(`${'.'.repeat(1024 ** 2)}product number ${n}`).toString();
    const entry = { handle: new Handle('v'), valueBytes: 16, node: 0, freshUntilMs: 1 };
    assert.ok(near.enter(page.slice(1024 ** 2), entry, near.stamp(), 0));
  }
  const taken = usedBytes() - before;
  assert.ok(taken < 5 * 1024 ** 2, `${taken} bytes taken by 50 short keys`);
});
