import assert from 'node:assert/strict';
import { it } from 'vitest';
import { WarmUp } from './warm-up.mjs';

it('a shop is warm after 3 s without skipped requests, or after a minute', () => {
  const quick = new WarmUp(500);
  quick.late(1_000);
  assert.deepEqual([quick.isOver(3_999), quick.isOver(4_000)], [false, true]);
  quick.late(4_001);
  assert.equal(quick.isOver(4_002), true);
  const slow = new WarmUp(0);
  for (let ms = 0; ms < 60_000; ms += 1_000) {
    slow.late(ms);
    assert.equal(slow.isOver(ms), false);
  }
  assert.equal(slow.isOver(60_000), true);
});
