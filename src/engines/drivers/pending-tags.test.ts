import assert from 'node:assert/strict';
import { test } from 'vitest';
import { PendingTags } from './pending-tags.pure.js';

const [a, b] = [{}, {}];
const readable = (tags: PendingTags): boolean[] => [tags.areConfirmedBy(a), tags.areConfirmedBy(b)];

test('after a failed invalidation, only the nodes that have not confirmed it are unreadable', () => {
  const tags = new PendingTags();
  tags.begin('t');
  tags.sending(['t'], a)();
  assert.deepEqual([readable(tags), tags.has('t')], [[true, true], false]);
  tags.failed('t');
  tags.end('t');
  assert.deepEqual([readable(tags), tags.has('t')], [[true, false], true]);
  tags.acknowledged('t');
  assert.deepEqual([readable(tags), tags.isEmpty], [[true, true], true]);
});

test('a confirmation of an earlier invalidation does not count for a later one', () => {
  const tags = new PendingTags();
  tags.failed('t');
  const [early, late] = [tags.sending(['t'], a), tags.sending(['t'], b)];
  early();
  assert.deepEqual(readable(tags), [true, false]);
  tags.begin('t');
  late();
  assert.deepEqual(readable(tags), [false, false]);
});

test('only an invalidation that was sent after the last move counts', () => {
  const tags = new PendingTags();
  tags.failed('t');
  tags.sending(['t'], a)();
  const late = tags.sending(['t'], b);
  assert.deepEqual(readable(tags), [true, false]);
  tags.slotsMoved();
  late();
  assert.deepEqual(readable(tags), [false, false]);
  tags.sending(['t'], b)();
  assert.deepEqual(readable(tags), [false, true]);
});
