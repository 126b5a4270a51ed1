import assert from 'node:assert/strict';
import { test } from 'vitest';
import { bulk, withPlayer } from '../player.testkit.js';

test('LEASE.GET reports a lifetime above 2^53 ms as the largest safe integer', () =>
  withPlayer(async ({ play }) => {
    const replies = await play([
      ['SET', 'k', 'v'],
      ['EXPIREAT', 'k', '9007199254740993'],
      ['LEASE.GET', 'k'],
    ]);
    assert.deepEqual(replies[2], [bulk('hit'), bulk('v'), Number.MAX_SAFE_INTEGER, 0]);
  }));
