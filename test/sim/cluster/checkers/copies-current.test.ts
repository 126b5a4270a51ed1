import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';
import { CopiesCurrent } from './copies-current.js';

/** Epoch 1 has acknowledged the values 1 to 3. Epoch 2 begins at 1,000 ms with the writes up to `offset`. */
function afterFailover(offset: number) {
  const checker = new CopiesCurrent();
  const see = (nowMs: number, ...facts: ClusterFact[]): void => {
    for (const fact of facts) checker.onFact(fact, { nowMs } as Moment);
  };
  const write = (nowMs: number, epoch: number, at: number): void => {
    const of = { shard: 1, epoch, offset: at, key: 'k', value: at };
    see(nowMs, { kind: 'wrote', ...of, monotonicMs: 0 }, { kind: 'acknowledged', ...of, byAll: false });
  };
  const read = (epoch: number, value: number, nowMs = 2_000): void => {
    see(nowMs, { kind: 'read-began', id: 1, key: 'k' });
    see(nowMs, { kind: 'read', id: 1, key: 'k', value, isUnderLease: true, copyOf: { shard: 1, epoch } });
  };
  see(0, { kind: 'took-over', shard: 1, epoch: 1, from: { epoch: 0, offset: 0 }, part: undefined });
  for (const at of [1, 2, 3]) write(0, 1, at);
  see(1_000, { kind: 'took-over', shard: 1, epoch: 2, from: { epoch: 1, offset }, part: undefined });
  return { write, read };
}

test('a copy may lack an acknowledged write only if a failover has lost it', () => {
  afterFailover(1).read(2, 1);
  assert.throws(() => afterFailover(1).read(1, 1), Violation);
  assert.throws(() => afterFailover(2).read(2, 1), Violation);
});

test('a copy from a former epoch may lack the writes of the next one only in its first 0.6 s', () => {
  const { write, read } = afterFailover(3);
  write(1_100, 2, 4);
  read(1, 3, 1_500);
  assert.throws(() => read(1, 3, 1_700), Violation);
});
