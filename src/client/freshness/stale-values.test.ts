import assert from 'node:assert/strict';
import { test } from 'vitest';
import {
  type GracePeriods,
  isSameGrace,
  maxWaitMs,
  NO_GRACE,
  retainedMs,
  servesIfError,
  servesWhileRevalidating,
} from './stale-values.pure.js';

const grace: GracePeriods = { staleWhileRevalidateMs: 100, staleIfErrorMs: 500 };
const reversed: GracePeriods = { staleWhileRevalidateMs: 500, staleIfErrorMs: 100 };

test('staleWhileRevalidate starts when the value becomes stale, and does not include its end', () => {
  const served = (periods: GracePeriods): number[] =>
    [0, 99, 100, 499, 500].filter((ms) => servesWhileRevalidating(ms, periods));
  assert.deepEqual(served(grace), [0, 99]);
  assert.deepEqual(served(reversed), [0, 99, 100, 499]);
});

test('staleIfError starts at the same time, and does not include its end either', () => {
  const served = (periods: GracePeriods): number[] =>
    [0, 99, 100, 499, 500].filter((ms) => servesIfError(ms, periods));
  assert.deepEqual(served(grace), [0, 99, 100, 499]);
  assert.deepEqual(served(reversed), [0, 99]);
});

test('without grace periods, not even a value that has just become stale is served', () => {
  assert.equal(servesWhileRevalidating(0, NO_GRACE), false);
  assert.equal(servesIfError(0, NO_GRACE), false);
});

test('softTimeout shortens a wait only while there is a stale value within staleIfError', () => {
  const timeouts = { softTimeoutMs: 20, waitTimeoutMs: 5_000 };
  assert.equal(maxWaitMs(0, grace, timeouts), 20);
  assert.equal(maxWaitMs(499, grace, timeouts), 20);
  assert.equal(maxWaitMs(500, grace, timeouts), 5_000);
  assert.equal(maxWaitMs(100, reversed, timeouts), 5_000);
  assert.equal(maxWaitMs(undefined, grace, timeouts), 5_000);
});

test('softTimeout never makes a wait longer than waitTimeout', () => {
  assert.equal(maxWaitMs(0, grace, { softTimeoutMs: Number.POSITIVE_INFINITY, waitTimeoutMs: 5_000 }), 5_000);
  assert.equal(maxWaitMs(0, grace, { softTimeoutMs: 20, waitTimeoutMs: 0 }), 0);
});

test('a value is retained until the longer grace period ends', () => {
  assert.equal(retainedMs(1_000, grace), 1_500);
  assert.equal(retainedMs(1_000, reversed), 1_500);
  assert.equal(retainedMs(1_000, NO_GRACE), 1_000);
});

test('calls have the same grace only if both periods are equal', () => {
  assert.equal(isSameGrace(grace, { ...grace }), true);
  assert.equal(isSameGrace(grace, { ...grace, staleWhileRevalidateMs: 101 }), false);
  assert.equal(isSameGrace(grace, { ...grace, staleIfErrorMs: 501 }), false);
});
