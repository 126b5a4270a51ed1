import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { crc32 } from './checksummed-text.js';
import { checkedText, withChecksum } from './index.js';
import { refused, right } from './topology.testkit.js';

const text = fc.string({ maxLength: 60 });

test('a text with a checksum can be read again', () => {
  fc.assert(
    fc.property(fc.string({ unit: 'grapheme', maxLength: 60 }), (text) => {
      assert.equal(right(checkedText(withChecksum(text))).text, text);
    }),
  );
});

test('any flipped bit is detected', () => {
  fc.assert(
    fc.property(text, fc.nat(), fc.nat(6), (text, at, bit) => {
      const sealed = withChecksum(text);
      const place = at % sealed.length;
      const flipped = String.fromCharCode(sealed.charCodeAt(place) ^ (1 << bit));
      refused(checkedText(sealed.slice(0, place) + flipped + sealed.slice(place + 1)));
    }),
    { numRuns: 1000 },
  );
});

test('missing and additional text is detected', () => {
  fc.assert(
    fc.property(text, fc.nat(), (text, at) => {
      const sealed = withChecksum(text);
      refused(checkedText(sealed.slice(0, at % sealed.length)));
      refused(checkedText(`${sealed}${sealed.slice(at % sealed.length)}`));
    }),
  );
});

test('the error says what is wrong', () => {
  const sealed = withChecksum('hello');
  assert.match(sealed, /^sealed 1 5 3610a686\nhello$/);
  assert.match(refused(checkedText('')), /first line is invalid/);
  assert.match(refused(checkedText(sealed.slice(0, -1))), /has 4 characters instead of 5/);
  assert.match(refused(checkedText(sealed.replace('hello', 'hallo'))), /checksum/);
  assert.match(
    refused(checkedText(sealed.replace('sealed 1', 'sealed 2'))),
    /format 2, .* use a newer Nuthatch/,
  );
});

test('the checksum is the CRC-32 of zlib', () => {
  assert.equal(crc32('123456789') >>> 0, 0xcbf43926);
});
