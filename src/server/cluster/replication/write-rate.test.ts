import assert from 'node:assert/strict';
import { test } from 'vitest';
import { WriteRate } from './write-rate.js';

test('the load is not high with one client that waits for replies, and high with many clients, until they stop', () => {
  const load = new WriteRate();
  let [nowMs, count] = [1_000, 0];
  const after = (passedMs: number, writes: number): boolean => {
    nowMs += passedMs;
    count += writes;
    return load.isHigh(nowMs, count);
  };
  assert.equal(after(0, 1), false);
  for (let i = 0; i < 100; i++) assert.equal(after(0.25, 1), false, '4,000 writes a second are no high load');
  after(5, 100);
  for (let i = 0; i < 100; i++) assert.equal(after(0.05, 1), true, '20,000 writes a second are a high load');
  assert.equal(after(100, 1), false);
});

test('one pipeline after a pause does not count as high load', () => {
  const load = new WriteRate();
  load.isHigh(1_000, 0);
  assert.equal(load.isHigh(2_000, 1_000), false);
  assert.equal(load.isHigh(2_001, 2_000), false);
});
