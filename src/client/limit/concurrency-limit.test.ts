import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ConcurrencyLimit } from './concurrency-limit.pure.js';

const NEVER = Number.POSITIVE_INFINITY;

function newGroup(share: number, maxQueued: number) {
  const started: string[] = [];
  const expired: string[] = [];
  const group = new ConcurrencyLimit<string>({
    share,
    maxQueued,
    onStart: (task) => started.push(task),
    onExpired: (task) => expired.push(task),
  });
  return { group, started, expired };
}

test('runs loads up to the share, queues further ones in order, and sheds loads when the queue is full', () => {
  const { group, started } = newGroup(2, 2);
  const answers = ['a', 'b', 'c', 'd', 'e'].map((task) => group.enter(task, NEVER, 0));
  assert.deepEqual(answers, ['run', 'run', 'queued', 'queued', 'shed']);
  group.leave(1);
  assert.deepEqual(started, ['c']);
  assert.equal(group.enter('f', NEVER, 1), 'queued');
  group.leave(2);
  group.leave(3);
  group.leave(4);
  assert.deepEqual(started, ['c', 'd', 'f']);
  assert.deepEqual(group.stats(), { share: 2, running: 1, queued: 0 });
});

test('a load whose deadline has passed does not run', () => {
  const { group, started, expired } = newGroup(1, 9);
  group.enter('running', NEVER, 0);
  group.enter('a', 10, 0);
  group.enter('c', 20, 0);
  group.leave(10);
  assert.deepEqual(started, ['c']);
  assert.deepEqual(expired, ['a']);
  group.leave(11);
  assert.equal(group.stats().running, 0);
});

test('queued loads expire at nextDeadlineMs, regardless of their position in the queue', () => {
  const { group, started, expired } = newGroup(1, 3);
  group.enter('running', NEVER, 0);
  for (const [task, deadlineMs] of [
    ['a', 30],
    ['b', 10],
    ['c', 20],
  ] as const) {
    group.enter(task, deadlineMs, 0);
  }
  assert.equal(group.nextDeadlineMs, 10);
  group.expire(9);
  assert.deepEqual(expired, []);
  group.expire(10);
  assert.deepEqual(expired, ['b']);
  assert.equal(group.nextDeadlineMs, 20);
  assert.equal(group.enter('d', NEVER, 12), 'queued');
  assert.equal(group.enter('e', NEVER, 20), 'queued', 'a full queue drops expired loads');
  assert.deepEqual(expired, ['b', 'c']);
  group.leave(21);
  group.leave(22);
  group.leave(23);
  assert.deepEqual(started, ['a', 'd', 'e']);
  assert.equal(group.nextDeadlineMs, NEVER);
  assert.equal(group.enter('late', 24, 24), 'shed');
});

test('the share is the limit divided by the number of processes, and at least 1', () => {
  const { group, started } = newGroup(1, 9);
  for (const [limit, processes, share] of [
    [50, 1, 50],
    [50, 3, 16],
    [50, 50, 1],
    [50, 70, 1],
  ] as const) {
    group.setShare(limit, processes, 0);
    assert.equal(group.stats().share, share);
  }
  for (const task of ['a', 'b', 'c', 'd']) group.enter(task, NEVER, 0);
  group.setShare(6, 2, 0);
  assert.deepEqual(started, ['b', 'c'], 'a larger share is used at once');
  group.setShare(6, 6, 0);
  assert.equal(group.stats().running, 3, 'a smaller share does not interrupt running loads');
  group.leave(0);
  group.leave(0);
  assert.deepEqual(started, ['b', 'c']);
  group.leave(0);
  assert.deepEqual(started, ['b', 'c', 'd']);
});

test('loads that finish inside the callback that starts them do not overflow the stack', () => {
  const LOADS = 20_000;
  let started = 0;
  const group: ConcurrencyLimit<number> = new ConcurrencyLimit<number>({
    share: 1,
    maxQueued: LOADS,
    onStart: () => {
      started++;
      group.leave(0);
    },
    onExpired: () => assert.fail('no deadline passed'),
  });
  group.enter(-1, NEVER, 0);
  for (let i = 0; i < LOADS; i++) group.enter(i, NEVER, 0);
  group.leave(0);
  assert.equal(started, LOADS);
  assert.equal(group.stats().running, 0);
});

test('a load that enters from inside a callback goes to the end of the queue', () => {
  const started: string[] = [];
  const group: ConcurrencyLimit<string> = new ConcurrencyLimit<string>({
    share: 1,
    maxQueued: 9,
    onStart: (task) => started.push(task),
    onExpired: () => assert.equal(group.enter('after', NEVER, 10), 'queued'),
  });
  group.enter('running', NEVER, 0);
  group.enter('over', 10, 0);
  group.enter('before', NEVER, 0);
  group.leave(10);
  group.leave(11);
  assert.deepEqual(started, ['before', 'after']);
});

test('throws on a `leave` without a running load, a task that is queued twice, and a limit below 1', () => {
  const { group } = newGroup(1, 9);
  assert.throws(() => group.leave(0), /leave was called, but no load is running/);
  group.enter('a', NEVER, 0);
  group.enter('b', NEVER, 0);
  assert.throws(() => group.enter('b', NEVER, 0), /The task is already in the queue/);
  assert.throws(() => group.setShare(0, 1, 0), /Cannot divide a limit of 0/);
  assert.throws(() => newGroup(0, 1), /at least 1/);
});

test('while paused loads fill the share, new ones start one at a time, even if some of them finish', () => {
  const { group } = newGroup(8, 100);
  for (let i = 0; i < 100; i++) group.enter(String(i), NEVER, 0);
  for (const end of ['pause', 'leave', 'leave', 'pause', 'leave'] as const) {
    for (let left = group.stats().running; left > 0; left--) group[end](0);
    assert.equal(group.stats().running, 1);
  }
});
