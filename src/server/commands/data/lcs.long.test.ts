import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { DirectClient, encodeAll } from '../../dispatch/direct-client.testkit.js';
import { withNode } from '../../test-client.testkit.js';

/** A stopped clock, so that no client has to wait for its next turn on a busy machine. */
const clock = { wallMs: () => 1_800_000_000_000, monotonicMs: () => 0 };

/** The whole table, and the way back that Redis takes. */
function plainLcs(a: string, b: string): string {
  const table = Array.from({ length: a.length + 1 }, () => new Uint32Array(b.length + 1));
  for (let i = 1; i <= a.length; i++) {
    for (let j = 1; j <= b.length; j++)
      table[i][j] =
        a[i - 1] === b[j - 1] ? table[i - 1][j - 1] + 1 : Math.max(table[i - 1][j], table[i][j - 1]);
  }
  let found = '';
  for (let i = a.length, j = b.length; i > 0 && j > 0; ) {
    if (a[i - 1] === b[j - 1]) {
      found = a[--i] + found;
      j--;
    } else if (table[i - 1][j] > table[i][j - 1]) i--;
    else j--;
  }
  return found;
}

test('LCS finds the same subsequence as the classic table, also when a row takes several words', async () => {
  await withNode({ clock }, async ({ inside }) => {
    const client = new DirectClient(inside);
    const text = fc.string({ unit: fc.constantFrom(...'aabc\xff'), maxLength: 130, size: 'max' });
    fc.assert(
      fc.property(text, text, (a, b) => {
        const found = plainLcs(a, b);
        client.send(encodeAll(['MSET', 'a', a, 'b', b]));
        assert.equal(client.send(encodeAll(['LCS', 'a', 'b'])), `$${found.length}\r\n${found}\r\n`);
        assert.equal(client.send(encodeAll(['LCS', 'a', 'b', 'LEN'])), `:${found.length}\r\n`);
      }),
      { numRuns: 500 },
    );
  });
});
