import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Commit, History, MAX_LAG_MS } from './history.js';
import type { Announcement } from './visibility.js';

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

/** Returns a history in which a write began at time 0, was seen at `seenMs`, and has resolved much later. */
function seenAt(seenMs: number, more?: Partial<Announcement>): History {
  const announcement = { startNs: 0, flag: 'rows', isUndelivered: false, ...more } as const;
  const history = committed({ process: 'own', acknowledgedNs: 9e9, announcement });
  history.sightings.push({ subject: 'users:1', version: 2, atNs: seenMs * 1e6 });
  return history;
}

test('a write of a caching pool binds all cached queries once anybody has seen it', () => {
  assert.ok(allows(seenAt(5), 1, 5));
  assert.ok(!allows(seenAt(5), 1, 6));
  const history = seenAt(5);
  assert.ok(allows(history, 2, 6));
  assert.equal(history.coverage().bound.length, 1);
  const [read] = history.reads;
  history.sightings.length = 0;
  history.reads.push({ ...read, version: 1, startNs: 7e6, endNs: 7e6 });
  assert.equal(history.violations().length, 1);
});

test('a loader, and a process without a channel, may miss a write that has not resolved', () => {
  const history = seenAt(5);
  const read = { subject: 'users:1', version: 1, startNs: 6e6, endNs: 6e6, loadedNs: 0, source: '' };
  history.reads.push(read, { ...read, process: 'other', lacksChannel: true });
  assert.deepEqual(history.violations(), []);
  assert.deepEqual(history.coverage(), { bound: [], excused: ['the reading process has no channel'] });
});

test('a late commit is excused only if its own writer was frozen, or its statement is unclear', () => {
  const isExcused = (seenMs: number, frozen?: string, more?: Partial<Announcement>): boolean => {
    const history = seenAt(seenMs, more);
    if (frozen !== undefined) history.freezes.push({ process: frozen, startNs: 1, endNs: 2e9 });
    return allows(history, 1, seenMs + 1);
  };
  assert.ok(isExcused(601, 'own'));
  assert.ok(!isExcused(600, 'own'));
  assert.ok(!isExcused(3_000, 'other'));
  assert.ok(isExcused(1_001, undefined, { flag: 'every table' }));
  assert.ok(!isExcused(1_000, undefined, { flag: 'every table' }));
});

test('a write is excused if it has not reached the channel, or the primary of the cache was changing', () => {
  assert.ok(allows(seenAt(5, { isUndelivered: true }), 1, 6));
  const history = seenAt(5);
  history.primaryChanges.push({ startNs: 5e6, endNs: 9e6 });
  assert.ok(!allows(history, 1, 6));
  history.primaryChanges.push({ startNs: 4e6, endNs: 9e6 });
  assert.ok(allows(history, 1, 6));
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
