import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ImportingSlots } from './importing-slots.pure.js';

test('a new topology keeps only the slots that are still migrating and were just asked for', () => {
  const slots = new ImportingSlots();
  const [canceled, finished, migrating] = [1, 2, 3];
  for (const slot of [canceled, migrating]) slots.add(slot, 0);
  for (const slot of [finished, migrating]) slots.add(slot, 5_000);
  slots.onTopology((slot) => slot === finished, 5_010);
  assert.deepEqual([slots.has(canceled), slots.has(finished), slots.has(migrating)], [false, false, true]);
  slots.onTopology(() => true, 5_020);
  assert.equal(slots.isEmpty, true);
});
