import assert from 'node:assert/strict';
import { beforeEach, test, vi } from 'vitest';
import { Block } from '../../../../base/index.js';
import { tagName } from '../../../keys/tag-names.pure.js';
import { SeenTags } from './seen-tags.js';
import { TAGS_HEAD, writeTagHeader } from './tag-format.js';
import { TagHeaderCache } from './tag-header-cache.js';

let seen: SeenTags;
let headers: TagHeaderCache;
let used: string[];
let nowMs: number;

beforeEach(() => {
  seen = new SeenTags(
    () => nowMs,
    () => {},
  );
  used = [];
  nowMs = 0;
  headers = new TagHeaderCache(seen, (tag) => used.push(tag));
});

const see = (tag: string, expiries = 0): number =>
  seen.seeTracked(tagName('', tag), { generation: 'g', changedMs: 0, expiries, expiredMs: [] });

const lineOf = (tags: readonly string[], expiries = 0): string =>
  `${TAGS_HEAD}${writeTagHeader(tags.map((tag) => ({ tag: tagName('', tag), generation: 'g', expiries })))}\n`;

/** Returns true if the line is recognized as current when it is surrounded by other bytes. */
function isCurrent(line: string): boolean {
  const at = 3;
  const text = `abc${line}\0nh1 v 0 0\n"v"`;
  const end = headers.endOf(Block.of(`${text}more`), at, text.length, nowMs);
  assert.ok(end === at || end === at + line.length, `${end}`);
  return end > at;
}

test('a line is current while all its tags are known to be unchanged', () => {
  see('a');
  see('b');
  for (let times = 0; times < 2; times++) {
    assert.equal(isCurrent(lineOf(['a', 'b'])), true);
    assert.equal(isCurrent(lineOf(['a'])), true);
    assert.equal(isCurrent(lineOf(['a', 'c'])), false);
    assert.equal(isCurrent(lineOf(['a'], 1)), false);
  }
  seen.reported(tagName('', 'b'));
  assert.deepEqual([isCurrent(lineOf(['a', 'b'])), isCurrent(lineOf(['a']))], [false, true]);
  see('b', 1);
  assert.deepEqual([isCurrent(lineOf(['b'])), isCurrent(lineOf(['b'], 1))], [false, true]);
});

test('the change of a tag forgets all lines with that tag, and no others', () => {
  const lines = [['a'], ['b'], ['a', 'b'], ['b', 'c']].map((tags) => lineOf(tags));
  for (const tag of ['a', 'b', 'c']) see(tag);
  assert.ok(lines.every(isCurrent));
  seen.reported(tagName('', 'a'));
  const lookUps = vi.spyOn(seen, 'isCurrent');
  assert.deepEqual(lines.map(isCurrent), [false, true, false, true]);
  assert.equal(lookUps.mock.calls.length, 2, 'the other lines are not parsed again');
  seen.reported(undefined);
  assert.ok(!lines.some(isCurrent));
});

test('lines of any length are distinguished, wherever they differ', () => {
  for (let length = 1; length < 40; length++) {
    const tag = 'x'.repeat(length);
    see(tag);
    assert.equal(isCurrent(lineOf([tag])), true);
    for (let at = 0; at < length; at++)
      assert.equal(isCurrent(lineOf([`${tag.slice(0, at)}y${tag.slice(at + 1)}`])), false);
  }
});

test('lines are still recognized when the buffer is full, or when a line is larger than the buffer', () => {
  const tags = Array.from({ length: 5_000 }, (_, i) => `${i}`.padStart(500, '-'));
  for (let times = 0; times < 2; times++)
    for (const tag of tags) {
      see(tag);
      assert.equal(isCurrent(lineOf([tag])), true);
    }
  const large = lineOf(Array.from({ length: 4_200 }, () => tags[0] as string));
  assert.ok(large.length > 2 * 1024 ** 2);
  assert.equal(isCurrent(large), true);
});

test('other strings are not mistaken for a tag header', () => {
  see('a');
  for (const text of [
    '',
    '\n',
    TAGS_HEAD,
    `${TAGS_HEAD}TOKEN 1\n`,
    lineOf(['a']).slice(0, -1),
    'x'.repeat(80),
  ]) {
    const block = Block.of(text);
    assert.equal(headers.endOf(block, 0, text.length, 0), 0, text);
  }
  // Reading any further would throw, because the end lies outside the block.
  assert.equal(headers.endOf(Block.of('x'.repeat(80)), 0, 1_000, 0), 0, 'its first word is enough');
});

test('a tag that is in use is reported once every five seconds, however many values have it', () => {
  for (const tag of ['a', 'b', 'unused']) see(tag);
  for (; nowMs < 12_000; nowMs += 100)
    for (const tags of [['a'], ['a', 'b']]) assert.equal(isCurrent(lineOf(tags)), true);
  const perPeriod = [tagName('', 'a'), tagName('', 'b')];
  assert.deepEqual(used, [...perPeriod, ...perPeriod]);
});
