import assert from 'node:assert/strict';
import { test } from 'vitest';
import { judgeBlocks } from './blocks.js';
import type { Block } from './event-loop-probe.js';

const block: Block = { fromMs: 100, toMs: 130, waitedMs: 0, ranMs: 30, userMs: 25, systemMs: 5, gcMs: 0 };

test('a block without another cause counts for the node', () => {
  assert.equal(ownMs(block, []), 30);
});

test('waiting for the core and absences of the core do not count for the node', () => {
  assert.equal(ownMs({ ...block, waitedMs: 4 }, [{ fromMs: 90, toMs: 110 }]), 16);
  assert.equal(ownMs({ ...block, waitedMs: 25 }, [{ fromMs: 100, toMs: 130 }]), 0, 'never below nothing');
  assert.equal(ownMs(block, [{ fromMs: 0, toMs: 99 }]), 30, 'an absence at another time');
});

test('waiting for other threads of the node counts for the node', () => {
  const helped = { ...block, ranMs: 18, waitedMs: 12 };
  assert.equal(ownMs(helped, []), 30, 'the whole wait was for a collector or the compiler');
  assert.equal(ownMs({ ...helped, userMs: 17, systemMs: 5 }, []), 22, 'four of twelve were');
});

test('the node causes no more of a block than it ran in it', () => {
  assert.equal(ownMs({ ...block, userMs: 1, systemMs: 1 }, []), 2);
});

test('blocks are sorted by the part that the node caused', () => {
  const short = { ...block, toMs: 111 };
  const figures = figuresOf([{ ...block, waitedMs: 29 }, short], []);
  assert.deepEqual([figures.longest[0]?.ownMs, figures.over10Ms, figures.worstWallMs], [11, 1, 30]);
});

function ownMs(one: Block, absences: Parameters<typeof judgeBlocks>[1]): number | undefined {
  return figuresOf([one], absences).longest[0]?.ownMs;
}

function figuresOf(blocks: Block[], absences: Parameters<typeof judgeBlocks>[1]) {
  const collections = { count: 0, totalMs: 0, worstMs: 0 };
  return judgeBlocks({ seconds: 1, ticks: 1, p999Ms: 1, blocks, collections }, absences);
}
