import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Commit, History, MAX_LAG_MS } from './history.js';

/** Returns a history in which version 2 of a subject was committed at time 0. */
function committed(more?: Partial<Commit>): History {
  const history = new History(0);
  history.commits.push({ subject: 'users:1', version: 2, acknowledgedNs: 0, ...more });
  return history;
}

function allows(history: History, version: number, startMs: number, process = 'other'): boolean {
  const startNs = startMs * 1e6;
  history.reads.length = 0;
  history.reads.push({
    subject: 'users:1',
    version,
    startNs,
    endNs: startNs,
    loadedNs: 0,
    source: '',
    process,
  });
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

test('a write of a caching pool binds its own process at once, and the others if it was confirmed', () => {
  const [unconfirmed, confirmed] = [false, true].map((isConfirmed) =>
    committed({ process: 'own', isConfirmed }),
  );
  assert.ok(allows(unconfirmed, 1, 0, 'own'));
  assert.ok(!allows(unconfirmed, 1, 1, 'own'));
  assert.ok(allows(unconfirmed, 1, MAX_LAG_MS));
  assert.ok(!allows(confirmed, 1, 1));
});

test('a call of a caching pool may fail only during an outage of the database', () => {
  const history = new History(0);
  history.outages.push({ startNs: 10, endNs: 20 });
  for (const startNs of [0, 8, 18, 21])
    history.queryCalls.push({ kind: 'read', startNs, endNs: startNs + 5, error: `error ${startNs}` });
  assert.deepEqual(
    history.unexplainedErrors().map((text) => text.split(': ')[1]),
    ['error 0', 'error 21'],
  );
});

test('a version that a failover has lost is not required, and may be served only for maxLag', () => {
  const history = committed();
  history.failovers.push({ atNs: 5e6, surviving: new Map([['users:1', 1]]), firstVersion: 100 });
  assert.ok(allows(history, 2, 5 + MAX_LAG_MS));
  assert.ok(!allows(history, 2, 6 + MAX_LAG_MS));
  assert.ok(allows(history, 1, 6 + MAX_LAG_MS));
  assert.ok(allows(history, 100, 6 + MAX_LAG_MS));
});
