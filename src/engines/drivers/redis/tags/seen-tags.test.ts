import assert from 'node:assert/strict';
import { beforeEach, test } from 'vitest';
import { shortLivedTag, tagName } from '../../../keys/tag-names.pure.js';
import { SeenTags } from './seen-tags.js';
import type { TagState } from './tag-format.js';

const HOUR_MS = 3_600_000;
const SERVER_MS = 1_764_041_158_000;

let nowMs: number;
let told: string[];
let ended: (string | undefined)[];
let seen: SeenTags;

beforeEach(() => {
  nowMs = 10_000;
  told = [];
  seen = new SeenTags(
    () => nowMs,
    (tag) => told.push(tag),
  );
  ended = [];
  seen.onEnded = (tag) => ended.push(tag);
});

const state = (generation: string, changedMs = 0, expiries = 0): TagState => ({
  ...{ generation, changedMs, expiries, expiredMs: [] },
});
/** Asserts that the time is not before `sinceMs`, and is later only by the allowance for clock drift. */
const assertUnchangedSince = (actual: number, sinceMs: number): void =>
  assert.ok(actual >= sinceMs && actual <= sinceMs + 0.05 * (nowMs - sinceMs) + 2, `${actual}, ${sinceMs}`);

test('a tag in the same state as before is unchanged since it was first seen, whatever the server clock says', () => {
  seen.see('t', state('a', SERVER_MS));
  nowMs += 500;
  assert.equal(seen.see('t', state('a', SERVER_MS), SERVER_MS + 1), 10_000);
  seen.see('t', state('a', SERVER_MS + 400, 1));
  assert.equal(seen.see('t', state('a', SERVER_MS + 400, 1), SERVER_MS + 400), 10_500);
});

test('for a tag that was not seen before, the server clock determines when it last changed', () => {
  assertUnchangedSince(seen.see('t', state('a', SERVER_MS), SERVER_MS + 3_000), 7_000);
  assert.equal(seen.see('now', state('a', SERVER_MS), SERVER_MS), nowMs);
  seen.see('first read', state('a', SERVER_MS));
  nowMs += 100;
  assertUnchangedSince(seen.see('first read', state('a', SERVER_MS), SERVER_MS + 1_100), 9_000);
});

test('a new tag has never changed, but a tag whose key was lost may have changed until the loss was noticed', () => {
  assert.ok(seen.see('t', state('a')) < 0);
  nowMs += 100;
  assert.equal(seen.see('t', state('b')), nowMs, 'another process has recreated the key');
  nowMs += 100;
  assert.equal(seen.see('t', undefined), nowMs);
  nowMs += 100;
  seen.see('t', undefined);
  assert.equal(seen.see('t', state('c')), nowMs - 100, 'when it was first missing');
  nowMs += 100;
  assert.equal(seen.see('t', state('c')), nowMs - 200);
});

test('the key of a tag that was unused for an hour counts as expired rather than lost', () => {
  seen.see('t', state('a'));
  nowMs += HOUR_MS - 1;
  seen.see('t', state('a'));
  nowMs += HOUR_MS - 1;
  assert.equal(seen.see('t', state('b')), nowMs);
  nowMs += HOUR_MS;
  assert.ok(seen.see('t', state('c')) < 0);
});

test('a tag is reported when its state changes, and each loss of its key is reported once', () => {
  seen.see('t', undefined);
  seen.see('t', state('a'));
  seen.see('t', state('a'));
  assert.deepEqual(told, []);
  seen.see('t', state('a', SERVER_MS, 1));
  seen.see('t', undefined);
  assert.deepEqual(told, ['t', 't']);
  seen.see('t', undefined);
  seen.see('t', state('b'));
  assert.deepEqual(told, ['t', 't'], 'nothing has its new state yet');
});

test('a state is known until the server reports a change, and counts as seen until then', () => {
  const tag = tagName('shop:', 't');
  const stored = { tag, generation: 'a', expiries: 1 };
  seen.see(tag, state('a', 0, 1));
  assert.equal(seen.isCurrent(stored), false, 'the server reports nothing');
  seen.seeTracked(tag, state('a', 0, 1));
  seen.see(tag, state('a', 0, 1));
  assert.equal(seen.isCurrent(stored), true);
  assert.equal(seen.isCurrent({ ...stored, generation: 'b' }), false);
  assert.equal(seen.isCurrent({ ...stored, expiries: 0 }), false);
  nowMs += 2 * HOUR_MS;
  seen.reported('key');
  assert.deepEqual(ended, []);
  seen.reported(tag);
  assert.deepEqual([seen.isCurrent(stored), ended], [false, [tag]]);
  assert.equal(seen.see(tag, state('b')), nowMs, 'it was lost just now');
});

test('a state is no longer known once the server stops reporting changes, or a different state is seen', () => {
  const [a, b] = ['a', 'b'].map((name) => ({ tag: tagName('', name), generation: 'g', expiries: 0 }));
  for (const { tag } of [a, b]) seen.seeTracked(tag, state('g'));
  seen.see(a.tag, state('h'));
  assert.deepEqual(ended, [a.tag]);
  assert.deepEqual([seen.isCurrent(a), seen.isCurrent(b)], [false, true]);
  seen.reported(undefined);
  assert.deepEqual(ended, [a.tag, undefined]);
  assert.equal(seen.isCurrent(b), false);
});

test('a new key of a short-lived tag vouches for less than a minute, even if the key was missing before', () => {
  const tag = tagName('shop:', shortLivedTag('t'));
  assert.equal(seen.see(tag, state('a')), nowMs - 57_000);
  seen.see(tag, undefined);
  for (let i = 0; i < 4; i++) {
    nowMs += 30_000;
    seen.see(tag, undefined);
  }
  assert.equal(seen.see(tag, state('b')), nowMs - 57_000);
  nowMs += 60_000;
  assert.equal(seen.see(tag, state('c')), nowMs - 57_000, 'its key counts as expired rather than lost');
});

test('tags that this process only changes displace no tags in use, and the latest ones are remembered', () => {
  seen.see('used', state('a'));
  for (let i = 0; i < 100_000; i++) seen.seeOwnChange(`${i}`, state('a', SERVER_MS));
  nowMs += 100;
  assert.equal(seen.see('used', state('b')), nowMs, 'the loss of its key is noticed');
  assert.equal(seen.see('99000', state('a', SERVER_MS), SERVER_MS), nowMs - 100);
  seen.seeOwnChange('used', state('c', SERVER_MS));
  assert.deepEqual(told, ['used', 'used']);
});

test('the 20,000 most recently seen tags are remembered', () => {
  assert.equal(seen.isEmpty, true);
  for (let i = 0; i < 100_000; i++) seen.see(`${i}`, state('a'));
  assert.deepEqual([seen.has('59999'), seen.has('80000'), seen.isEmpty], [false, true, false]);
});
