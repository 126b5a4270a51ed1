import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createdAtMs, LeaseTokens } from './lease-tokens.js';

test('tokens are unique and contain their creation time, even after the process was suspended', () => {
  let leaseMs = 1_000;
  const time = { now: () => 1_000, leaseNow: () => leaseMs, later: () => assert.fail() };
  const [tokens, others] = [new LeaseTokens(time), new LeaseTokens(time)];
  const made = [tokens.next(), tokens.next(), others.next()];
  assert.equal(new Set(made).size, 3);
  assert.equal(createdAtMs(made[0]), 1_000);
  leaseMs = 5_000.5;
  assert.equal(createdAtMs(tokens.next()), 5_000.5);
});
