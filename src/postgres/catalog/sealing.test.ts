import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Flag } from '../channel/flags.pure.js';
import { keyedWith, UNKEYED } from './digests.js';
import { Secret } from './sealing.js';

test('a sealed value opens only with its secret, under its name, and unchanged', () => {
  const secret = new Secret();
  fc.assert(
    fc.property(fc.string({ unit: 'grapheme' }), fc.nat(), (text, at) => {
      const box = secret.boxFor('name');
      const sealed = box.seal(text);
      assert.equal(String(new Secret(secret.bytes).boxFor('name').open(sealed)), text);
      assert.notEqual(box.seal(text), sealed);
      const damaged = Buffer.from(sealed, 'base64');
      damaged[at % damaged.length] ^= 1;
      for (const other of [damaged.toString('base64'), sealed.slice(0, -4), text])
        assert.equal(box.open(other), undefined);
      for (const other of [secret.boxFor('other'), new Secret().boxFor('name')]) {
        assert.equal(other.open(sealed), undefined);
        assert.notEqual(other.key, box.key);
      }
    }),
  );
});

test('a flag on a row holds up all rows of its table whose tags have another form or secret', () => {
  const forms = [UNKEYED, ...['a', 'b'].map((bytes) => keyedWith(new Secret(Buffer.from(bytes))))];
  for (const written of forms)
    for (const read of forms) {
      const flag = new Flag('id', [`101:id=${written.hide('7')}`], 0);
      const affects = (id: string): boolean => flag.affects([`101:id=${read.hide(id)}`]);
      assert.deepEqual([affects('7'), affects('8')], [true, written !== read]);
    }
});
