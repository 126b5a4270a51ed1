import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { isTagName } from '../../engines/keys/tag-names.pure.js';
import { CacheWorld } from '../cache-world.testkit.js';
import { keyOf, nameOf } from './key-names.js';

const pieces = fc.array(fc.constantFrom('\0', 'tag', '\0tag', ':', '~', 'a')).map((parts) => parts.join(''));

test("a key's name never looks like a tag's, converts back to the key, and preserves prefixes", () => {
  const property = fc.property(fc.constantFrom('', 'p:', 'p\0'), pieces, pieces, (prefix, key, other) => {
    const name = nameOf(prefix, key);
    assert.equal(isTagName(name), false);
    assert.equal(keyOf({ prefix }, name), key);
    assert.equal(name.startsWith(nameOf(prefix, other)), key.startsWith(other));
  });
  fc.assert(property, { seed: 1, numRuns: 2_000 });
});

test('a key that looks like the name of a tag is an ordinary key', async () => {
  const cache = new CacheWorld().cache({ near: { maxBytes: '1mb' } });
  const keys = ['\0tag:t', '\0tag~:t', 'tagged'];
  await cache.set('tagged', 'kept', { tags: ['t'] });
  for (const key of keys) await cache.getOrLoad(key, (context) => context.key);
  assert.deepEqual(await cache.getMany(keys), ['\0tag:t', '\0tag~:t', 'kept']);
  await cache.delete('\0tag:t');
  assert.deepEqual(await cache.getMany(keys), [undefined, '\0tag~:t', 'kept']);
});

test('the prefix of a cache cannot contain the marker of tags', () => {
  assert.throws(() => new CacheWorld().cache({ prefix: 'a\0tag:' }), /prefix must not contain/);
});
