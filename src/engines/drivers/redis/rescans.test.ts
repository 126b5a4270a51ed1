import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Rescans, type Views } from './rescans.js';

/** A state lists "EPOCH: SLOTS" for the nodes a, b and c. */
function viewsOf(state: string): Views {
  return state
    .split(' | ')
    .map((node, i) => `${'abc'[i]} :1@2 myself,master - 0 0 ${node.replace(':', ' connected')}\n`);
}

/** Counts the scans if the cluster enters the next state during each of them, and then stays in the last one. */
function scansFor(...states: string[]): number {
  const rescans = new Rescans(viewsOf(states[0]));
  let scans = 1;
  while (rescans.needsAnother(viewsOf(states[Math.min(scans, states.length - 1)]))) scans++;
  return scans;
}

test('two scans are enough if each slot moves once, even if the resharding continues', () => {
  assert.equal(scansFor('1: 0-8 [8->-b] | 2: 9 [8-<-a]'), 2);
  assert.equal(scansFor('3: 0-8 | 2: 9', '3: 0-6 [6->-b] | 4: 7-9', '3: 0-4 [4->-b] | 4: 5-9'), 2);
  assert.equal(scansFor('1: 1-8 | 2: 0 | 3: 9', '1: 2-7 | 4: 0-1 | 5: 8-9', '1: 3-6 | 6: 0-2 | 7: 7-9'), 2);
});

test('a slot that moves again during the second scan needs a third one', () => {
  assert.equal(scansFor('1: 0-8 | 2: 9', '1: 0-7 | 2: 8-9', '3: 0-8 | 2: 9'), 3);
  assert.equal(scansFor('1: 0-8 | 2: 9', '1: 0-7 | 2: 8-9 [8->-a]'), 3);
  assert.equal(scansFor('1: 0-8 | 2: 9', '1: 0-7 | 2: 8-9', '3: 0-7 | 4: 8-9'), 3);
});

test('the deletion fails with a temporary error if a slot moves during every scan', () => {
  const states = [1, 2, 3].flatMap(() => ['1: 0-8 | 2: 9', '1: 0-7 | 2: 8-9']);
  assert.throws(() => scansFor(...states), { code: 'NODE_DOWN', retryable: true });
});
