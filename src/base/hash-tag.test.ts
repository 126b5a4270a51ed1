import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { hashTagEnd, hashTagStart } from './index.js';

function tagOf(key: string): string {
  const start = hashTagStart(key, 0, key.length);
  return key.slice(start, hashTagEnd(key, 0, key.length, start));
}

test('the hash tag is the text between the first open brace and the first closing one after it', () => {
  assert.equal(tagOf('user:{42}:name'), '42');
  assert.equal(tagOf('foo{{bar}}zap'), '{bar');
  assert.equal(tagOf('foo{bar}{zap}'), 'bar');
  assert.equal(tagOf('}a{b}'), 'b');
  assert.equal(tagOf('{käse}'), 'käse');
});

test('if a key has no tag, an empty one or no closing brace, the whole key is hashed', () => {
  for (const key of ['', 'a', '{', '}', '{}', 'a}b', 'a{b', '}{', 'foo{}{bar}'])
    assert.equal(tagOf(key), key);
});

test('the hash tag is the same that a regular expression finds', () => {
  const key = fc.string({ unit: fc.constantFrom('{', '}', 'a', 'é', '😀'), maxLength: 12 });
  fc.assert(
    fc.property(key, (key) => {
      assert.equal(tagOf(key), /^[^{]*\{([^}]+)\}/.exec(key)?.[1] ?? key);
    }),
  );
});

test('a key in bytes has the same tag as the string, whatever bytes surround it', () => {
  const key = fc.string({ unit: fc.constantFrom('{', '}', 'a', 'é', '😀'), maxLength: 12 });
  fc.assert(
    fc.property(key, fc.nat(3), (key, at) => {
      const bytes = Buffer.from('}{}'.slice(0, at) + key + '}{}');
      const end = at + Buffer.byteLength(key);
      const start = hashTagStart(bytes, at, end);
      assert.equal(bytes.toString('utf8', start, hashTagEnd(bytes, at, end, start)), tagOf(key));
    }),
  );
});
