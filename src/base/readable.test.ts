import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { readableBytes, readableCount, readableSeconds, readableShare } from './index.js';

describe('sizes, durations and shares for people', () => {
  it('are short', () => {
    const counts: [number, string][] = [
      [0, '0'],
      [999, '999'],
      [1000, '1.0k'],
      [12_345, '12.3k'],
      [99_960, '100k'],
      [999_499, '999k'],
      [999_500, '1.0M'],
      [1_234_567, '1.2M'],
      [5e15, '5000T'],
    ];
    for (const [count, text] of counts) assert.equal(readableCount(count), text);
    assert.equal(readableBytes(0), '0 B');
    assert.equal(readableBytes(1023.9), '1.0 KB');
    assert.equal(readableBytes(12_638_251_008), '11.8 GB');
    assert.equal(readableSeconds(1_540), '1.5 s');
    assert.equal(readableSeconds(2_000), '2 s');
  });

  it('never round a share below 100 % up to 100 %', () => {
    assert.equal(readableShare(99_999, 100_000), '99.9%');
    assert.equal(readableShare(1, 1), '100%');
    assert.equal(readableShare(0, 0), '-');
    assert.equal(readableShare(0, 5), '0.0%');
  });
});
