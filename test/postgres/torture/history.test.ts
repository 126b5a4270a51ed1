import assert from 'node:assert/strict';
import { test } from 'vitest';
import { History, MAX_LAG_MS } from './history.js';

/** Returns a history in which version 2 of a subject was committed at time 0. */
function committed(): History {
  const history = new History(0);
  history.commits.push({ subject: 'users:1', version: 2, acknowledgedNs: 0 });
  return history;
}

function allows(history: History, version: number, startMs: number): boolean {
  const startNs = startMs * 1e6;
  history.reads.length = 0;
  history.reads.push({ subject: 'users:1', version, startNs, endNs: startNs, loadedNs: 0, source: '' });
  return history.violations().length === 0;
}

test('a read may miss a commit for maxLag', () => {
  assert.ok(allows(committed(), 1, MAX_LAG_MS));
  assert.ok(!allows(committed(), 1, MAX_LAG_MS + 1));
  assert.ok(allows(committed(), 2, MAX_LAG_MS + 1));
});

test('caughtUp() covers the commits before its call once it has resolved', () => {
  const rows = committed();
  rows.catchUps.push(
    { startNs: -1e6, endNs: 2e6 },
    { startNs: 1e6, endNs: 5e6 },
    { startNs: -2e6, endNs: 7e6 },
  );
  assert.ok(allows(rows, 1, 4));
  assert.ok(!allows(rows, 1, 6));
  assert.ok(!allows(rows, 1, 8));
});

test('a version that a failover has lost is not required, and may be served only for maxLag', () => {
  const history = committed();
  history.failovers.push({ atNs: 5e6, surviving: new Map([['users:1', 1]]), firstVersion: 100 });
  assert.ok(allows(history, 2, 5 + MAX_LAG_MS));
  assert.ok(!allows(history, 2, 6 + MAX_LAG_MS));
  assert.ok(allows(history, 1, 6 + MAX_LAG_MS));
  assert.ok(allows(history, 100, 6 + MAX_LAG_MS));
});
