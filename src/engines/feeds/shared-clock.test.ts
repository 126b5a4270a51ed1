import assert from 'node:assert/strict';
import { test } from 'vitest';
import { MAX_SILENCE_MS, SharedClock, TOLERANCE_MS } from './shared-clock.pure.js';

const WALL_MS = 1_000_000;

function announcedClock(): SharedClock {
  const clock = new SharedClock();
  clock.recordAnnouncement(clock.read(0, WALL_MS), 0);
  return clock;
}

test('the clock adopts a time that is ahead, and never runs backwards', () => {
  const clock = announcedClock();
  clock.recordAnnouncement(WALL_MS + 60_000, 0);
  assert.equal(clock.read(10, WALL_MS - 60_000), WALL_MS + 60_010);
  assert.equal(clock.isAnnouncementDue(10), false);
});

test('a time that is behind is answered, unless another process answers first', () => {
  const clock = announcedClock();
  clock.recordAnnouncement(WALL_MS - TOLERANCE_MS, 0);
  assert.equal(clock.isAnnouncementDue(0), false);
  clock.recordAnnouncement(WALL_MS - TOLERANCE_MS - 1, 0);
  assert.equal(clock.isAnnouncementDue(0), true);
  assert.equal(clock.read(0, WALL_MS), WALL_MS);
  clock.recordAnnouncement(WALL_MS, 0);
  assert.equal(clock.isAnnouncementDue(0), false);
});

test('the time is announced after a long silence, and after the wall clock has jumped ahead', () => {
  const clock = announcedClock();
  assert.equal(clock.isAnnouncementDue(MAX_SILENCE_MS - 1), false);
  assert.equal(clock.isAnnouncementDue(MAX_SILENCE_MS), true);
  assert.equal(clock.read(0, WALL_MS + 5_000), WALL_MS + 5_000);
  assert.equal(clock.isAnnouncementDue(0), true);
});
