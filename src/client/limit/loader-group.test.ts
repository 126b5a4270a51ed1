import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ManualTime } from '../../engines/connection/fake-server.testkit.js';
import { LoadPriority } from './load-priority.js';
import { groupDefaults, LoaderGroup } from './loader-group.js';

const options = { ...groupDefaults, cap: 1, maxQueued: 1 };

test('a group does not keep the process alive once its queue is empty', async () => {
  const time = new ManualTime();
  const group = new LoaderGroup('default', options, time);
  const first = await group.enter('a', new LoadPriority(false));
  const second = group.enter('b', new LoadPriority(false));
  assert.equal(time.alive, 1);
  first.end();
  (await second).end();
  assert.equal(time.alive, 0);
});

test('groups that share a queue have one limit, and each counts its own loads', async () => {
  const time = new ManualTime();
  const [first, second] = [
    new LoaderGroup('default', options, time),
    new LoaderGroup('default', options, time),
  ];
  second.queue = first.queue;
  const running = await first.enter('a', new LoadPriority(false));
  const expired = assert.rejects(
    second.enter('b', new LoadPriority(false)),
    /it waited in the queue for 5000 ms/,
  );
  await assert.rejects(first.enter('c', new LoadPriority(false)), /the queue is full \(maxQueued is 1\)/);
  time.advance(5_000);
  await expired;
  const none = { share: 1, running: 0, queued: 0, shed: 0, expired: 0, peakRunning: 0, peakQueued: 0 };
  assert.deepEqual(first.stats(), { ...none, running: 1, shed: 1, peakRunning: 1 });
  assert.deepEqual(second.stats(), { ...none, expired: 1, peakQueued: 1 });
  running.end();
});
