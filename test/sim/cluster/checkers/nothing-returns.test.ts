import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { NothingReturns } from './nothing-returns.js';

function write(offset: number, value: number): { wrote: ClusterFact; acknowledged: ClusterFact } {
  const of = { shard: 1, epoch: 1, offset, key: 'k', value };
  return {
    wrote: { kind: 'wrote', ...of, monotonicMs: 0 },
    acknowledged: { kind: 'acknowledged', ...of, byAll: true },
  };
}

const read = (value: number): ClusterFact[] => [
  { kind: 'read-began', id: 1, key: 'k' },
  { kind: 'read', id: 1, key: 'k', value, isUnderLease: true },
];

test('a value whose request was repeated is acknowledged twice', () => {
  const checker = new NothingReturns();
  const see = (...facts: ClusterFact[]) => {
    for (const fact of facts) checker.onFact(fact, { nowMs: 0 } as Parameters<typeof checker.onFact>[1]);
  };
  const [first, other, again] = [write(1, 7), write(2, 8), write(3, 7)];
  see(first.wrote, other.wrote, again.wrote, first.acknowledged, ...read(8));
  see(again.acknowledged);
  assert.throws(() => see(...read(8)), Violation);
});
