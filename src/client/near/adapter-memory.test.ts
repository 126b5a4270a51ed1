import assert from 'node:assert/strict';
import { test } from 'vitest';
import { AdapterMemory } from './adapter-memory.js';
import { processBudget } from './table/process-budget.js';

test('a loop that does not quite fit stays within the budget, and keeps most of its hits', () => {
  const othersBytes = processBudget.bytes;
  const memory = new AdapterMemory();
  const entry = { tags: ['tag'], bytes: processBudget.maxBytes / 2_400, untilMs: 1 };
  const keys = Array.from({ length: 2_900 }, (_, i) => `key ${i}`);
  const isHit = (key: string): boolean => {
    if (memory.get(key, 0) !== undefined) return true;
    memory.keep(key, entry, memory.stamp(), 0);
    return false;
  };
  const shares = Array.from({ length: 20 }, () => keys.filter(isHit).length / keys.length);
  assert.ok(Math.min(...shares.slice(1)) > 0.75, `${shares}`);
  assert.ok(
    processBudget.bytes > 0.99 * processBudget.maxBytes && processBudget.bytes <= processBudget.maxBytes,
  );
  memory.drop(undefined);
  assert.equal(processBudget.bytes, othersBytes);
});
