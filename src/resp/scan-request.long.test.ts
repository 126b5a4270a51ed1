import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Block, byteString } from '../base/index.js';
import { MOST_SCANNED_ARGUMENTS, Request, scanRequest } from './index.js';
import { encode, readAll } from './request-reader.testkit.js';

const numRuns = 20 * Number(process.env['RUNS'] ?? 100);
const word = fc.oneof(
  fc.string({ unit: fc.constantFrom(...'a1$*\r\n\0'), maxLength: 12 }),
  fc.constant('v'.repeat(1000)),
);
const words = fc.array(word, { minLength: 1, maxLength: MOST_SCANNED_ARGUMENTS });

/** Scans the first `end` characters. */
function scan(text: string, end = text.length) {
  const request = new Request();
  request.grow(MOST_SCANNED_ARGUMENTS);
  const next = scanRequest(Block.of(`##${text}`), 2, 2 + end, request);
  if (next < 0) return undefined;
  const { block, starts, lengths, count } = request;
  const found = Array.from({ length: count }, (_, i) => byteString(block, starts[i], lengths[i]));
  return { found, length: next - 2 };
}

test('a usual request is scanned when it is complete, whatever follows it', () => {
  fc.assert(
    fc.property(words, words, fc.nat(), (first, second, cut) => {
      const { length } = encode(first);
      const text = encode(first) + encode(second);
      assert.deepEqual(scan(text), { found: first, length });
      assert.deepEqual(scan(text, length), { found: first, length });
      assert.equal(scan(text, cut % length), undefined);
    }),
    { numRuns },
  );
});

test('whatever is scanned in damaged requests, the reader reads the same', () => {
  const damage = fc.tuple(fc.nat(40), fc.nat(1), fc.constantFrom('', ...'019-+ $*\r\n\0:'));
  fc.assert(
    fc.property(words, fc.array(damage, { minLength: 1, maxLength: 2 }), (sent, damages) => {
      let text = encode(sent).repeat(2);
      for (const [at, removed, added] of damages) text = text.slice(0, at) + added + text.slice(at + removed);
      const scanned = scan(text);
      if (scanned === undefined) return;
      assert.deepEqual(readAll([text.slice(0, scanned.length)]), {
        requests: [scanned.found],
        failure: undefined,
      });
    }),
    { numRuns },
  );
});

test('arguments of a million bytes, and more than 9, are left to the reader', () => {
  assert.ok(scan(encode(['v'.repeat(999_999)])) !== undefined);
  assert.equal(scan(encode(['v'.repeat(1_000_000)])), undefined);
  assert.equal(scan(encode(Array(10).fill('v'))), undefined);
});
