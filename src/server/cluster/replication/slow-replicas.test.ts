import assert from 'node:assert/strict';
import { test } from 'vitest';
import { SlowReplicas } from './slow-replicas.js';

/** Returns the log of a primary that writes in every tick, and whose replica confirms everything at these intervals. */
function logOf(intervalMs: number, { forMs = 10_000, isInSync = true, stallsToo = false } = {}): string[] {
  const lines: string[] = [];
  const replicas = new SlowReplicas({ warn: (line) => void lines.push(line) });
  for (let nowMs = 0; nowMs < forMs; nowMs += 50) {
    const confirmedMs = nowMs - (nowMs % intervalMs);
    const followers = [{ node: 'b', offset: confirmedMs, lagMs: 0, isInSync }];
    replicas.tick(followers, nowMs + 1, nowMs, stallsToo ? confirmedMs : Number.NEGATIVE_INFINITY);
  }
  return lines;
}

test('a replica that keeps stalling is logged once a minute', () => {
  const line =
    'Deletes are delayed by the replica b, which has taken 400 ms to confirm a write. Check its CPU and its network.';
  assert.deepEqual(logOf(400, { forMs: 90_000 }), [line, line]);
});

test('a replica is not logged if it keeps up, is not waited for, or has stalled together with its primary', () => {
  assert.deepEqual(logOf(100), []);
  assert.deepEqual(logOf(400, { isInSync: false }), []);
  assert.deepEqual(logOf(400, { stallsToo: true }), []);
});
