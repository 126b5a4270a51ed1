/** The work of receiving a large request is proportional to its size, however it is divided into arguments. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block } from '../base/index.js';
import { BlockPool, defaultReaderLimits, READY, RequestReader } from './index.js';

const CHUNK_BYTES = 64 * 1024;

/** The reader copies what it has received into each block that it takes. */
class CountingPool extends BlockPool {
  takenBytes = 0;

  override take(bytes: number): Block {
    this.takenBytes += bytes;
    return super.take(bytes);
  }
}

/** Returns the size of all blocks and of the largest, as multiples of the size of the request. */
function receive(lengths: readonly number[]): { taken: number; largest: number } {
  const text = `*${lengths.length}\r\n${lengths.map((length) => `$${length}\r\n${'x'.repeat(length)}\r\n`).join('')}`;
  const block = new Block(Buffer.from(text, 'latin1'));
  const pool = new CountingPool();
  const reader = new RequestReader(defaultReaderLimits, pool);
  let largest = 0;
  let count = 0;
  for (let at = 0; at < text.length; at += CHUNK_BYTES) {
    reader.feed(block, at, Math.min(text.length, at + CHUNK_BYTES));
    if (reader.next() === READY) count = reader.request.count;
    largest = Math.max(largest, reader.pendingCapacity);
    reader.keep();
  }
  assert.equal(count, lengths.length);
  return { taken: pool.takenBytes / text.length, largest: largest / text.length };
}

test('a request with many large arguments is copied only a few times', () => {
  for (const [count, length] of [
    [2000, 5000],
    [100, 100_000],
    [40, 500_000],
  ]) {
    const { taken, largest } = receive(Array.from({ length: count }, () => length));
    assert.ok(taken < 8, `${count} arguments of ${length} bytes were copied ${taken} times`);
    assert.ok(largest < 1.3, `the block has ${largest} times the size of the request`);
  }
});

test('a large value that is followed by options takes no more memory than its size', () => {
  assert.ok(receive([3, 3, 10_000_000, 2, 2]).largest < 1.01);
});
