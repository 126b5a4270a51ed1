import assert from 'node:assert/strict';
import { test } from 'vitest';
import { readTagHeader, readTagState, staleForMs, TAGS_HEAD, writeTagHeader } from './tag-format.js';

test('a tag header consists of ASCII characters without spaces, and can be parsed again', () => {
  const names = ['red', 'größe 5', 'a\nb', '\u{1f426}', '"[\\]"', 'p:\0tag:x'];
  const header = names.map((tag, i) => ({ tag, generation: `g.${i}`, expiries: i }));
  const text = writeTagHeader(header);
  assert.match(text, /^\[[!-~]+\]$/);
  assert.deepEqual(readTagHeader(text), header);
});

test('the state of a tag is parsed, and other strings are not mistaken for one', () => {
  const state = { generation: 'g.1', changedMs: 30, expiries: 2, expiredMs: [20, 30] };
  assert.deepEqual(readTagState(`${TAGS_HEAD}g.1 30 2 20 30\n`), state);
  for (const text of ['', 'g.1 30 2', `${TAGS_HEAD}g.1 30\n`])
    assert.equal(readTagState(text), undefined, text);
});

test('a value is stale from the first expiry after it was stored, and counts as deleted once that time is forgotten', () => {
  const state = { generation: 'g', changedMs: 90, expiries: 10, expiredMs: [20, 30, 40, 50, 60, 70, 80, 90] };
  const knowing = (expiries: number): number | undefined =>
    staleForMs({ tag: 't', generation: 'g', expiries }, state, 100);
  assert.deepEqual([9, 8, 2, 1].map(knowing), [10, 20, 80, undefined]);
});

test('the stamp of a tag leaves its count unchanged for released libraries', () => {
  for (const expiries of [0, 1, 2, 1_000_000])
    for (const stamp of ['0'.repeat(16), '9'.repeat(16)]) {
      const tags = [{ tag: 't', generation: 'g', expiries, stamp }];
      const header = writeTagHeader(tags);
      assert.equal(Number(JSON.parse(header)[2]), expiries);
      assert.deepEqual(readTagHeader(header), tags);
    }
});
