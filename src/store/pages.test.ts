import assert from 'node:assert/strict';
import { test } from 'vitest';
import { MAX_ARENA_BYTES, Pages } from './pages.js';
import { verifyPages } from './store-checks.testkit.js';

const CLASS = 0;
const PAGE_BYTES = 1024;

function filled(count: number, pagesPerChunk: number, firstPage = pagesPerChunk): Pages {
  const pages = new Pages({ pageBytes: PAGE_BYTES, chunkBytes: pagesPerChunk * PAGE_BYTES, firstPage });
  pages.limit = 2 * count;
  for (let i = 0; i < count; i++) pages.take(CLASS);
  return pages;
}

function chunksOf(pages: Pages): unknown[] {
  return pages.blocks.filter(({ bytes }) => bytes.length > 0);
}

for (const firstPage of [1, 1000]) {
  test(`when the store is emptied, only the first chunk is kept and used again; the first page is ${firstPage}`, () => {
    const pages = filled(10, 4, firstPage);
    const [chunk, ...others] = chunksOf(pages);
    pages.clear();
    assert.deepEqual([pages.inUse, pages.droppedChunks, chunksOf(pages).length], [0, others.length, 1]);
    assert.equal(pages.take(CLASS), firstPage);
    assert.equal(chunksOf(pages)[0], chunk);
    verifyPages(pages);
  });
}

test('a drain takes at most a quarter of its chunk in untouched pages, and ends if the store needs more', () => {
  const pages = filled(8, 8);
  for (let page = 8; page < 13; page++) pages.release(page);
  assert.equal(pages.canDrain(5), false);
  pages.release(13);
  assert.equal(pages.canDrain(6), true);
  pages.beginDrain();
  assert.deepEqual([pages.take(CLASS), pages.take(CLASS), pages.isDraining], [16, 17, true]);
  assert.deepEqual([pages.take(CLASS), pages.isDraining], [13, false]);
  verifyPages(pages);
});

test('a drain needs no chunk beyond the last address', () => {
  const pageBytes = 64 * 1024;
  const firstPage = MAX_ARENA_BYTES / pageBytes - 8;
  const pages = new Pages({ pageBytes, chunkBytes: 8 * pageBytes, firstPage });
  pages.limit = 8;
  for (let i = 0; i < 8; i++) pages.take(CLASS);
  assert.equal(pages.canDrain(7), false);
});
