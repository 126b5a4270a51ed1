/** Blocks that the backlog still needs are never overwritten, and others are used again. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Block } from '../../../base/index.js';
import { Backlog } from '../../../cluster/index.js';
import { BLOCK_BYTES, type EffectGroup, EffectWriter, groupMemory, releaseGroup } from './effects.js';
import { EffectBlockPool, KEPT_BLOCKS } from './pooled-blocks.js';

/** Set RUNS for more. */
const numRuns = Number(process.env['RUNS'] ?? 20);

/** Writes groups of one effect each, with keys of these lengths, and checks the whole backlog after each. */
function writeGroups(groups: readonly (readonly number[])[], backlogBytes: number): Set<Block> {
  const blocks = new Set<Block>();
  const written: Buffer[] = [];
  const backlog = new Backlog<EffectGroup>(0, backlogBytes, groupMemory, releaseGroup);
  const writer = new EffectWriter((group) => {
    blocks.add(group.block);
    written.push(Buffer.from(bytesOf(group)));
    backlog.add(group);
  });
  for (const [i, lengths] of groups.entries()) {
    for (const length of lengths)
      writer.removed(Block.of(String.fromCharCode(i % 256).repeat(length)), 0, length);
    writer.close();
    for (let offset = backlog.last - backlog.count + 1; offset <= backlog.last; offset++) {
      assert.ok(
        written[offset - 1]?.equals(bytesOf(backlog.at(offset))),
        `offset ${offset} after ${backlog.last}`,
      );
    }
  }
  return blocks;
}

function bytesOf({ block, at, length }: EffectGroup): Uint8Array {
  return block.bytes.subarray(at, at + length);
}

test('a backlog keeps its writes unchanged while older ones are dropped', () => {
  const length = fc.oneof(fc.integer({ min: 1, max: 9000 }), fc.integer({ min: 1, max: 40_000 }));
  const groups = fc.array(fc.array(length, { minLength: 1, maxLength: 6 }), { minLength: 20, maxLength: 80 });
  fc.assert(
    fc.property(groups, fc.constantFrom(0, BLOCK_BYTES, 3 * BLOCK_BYTES), (given, bytes) => {
      writeGroups(given, bytes);
    }),
    { numRuns },
  );
});

test('small writes need no new blocks once the backlog is full', () => {
  const groups = Array.from({ length: 2000 }, () => [1000]);
  const blocks = writeGroups(groups, 3 * BLOCK_BYTES);
  assert.ok(blocks.size <= 4 + KEPT_BLOCKS, `${blocks.size} blocks`);
});

test('a block is free after its last release, and not before', () => {
  const blocks = new EffectBlockPool(16);
  const first = blocks.take();
  first.retain();
  first.release();
  assert.notEqual(blocks.take(), first);
  first.release();
  assert.equal(blocks.take(), first);
  first.release();
  assert.throws(() => first.release(), /as often as it was retained/);
});

test('the blocks of a whole batch are reused, although they are more than the pool keeps', () => {
  const blocks = new EffectBlockPool(16);
  const takeBatch = () => Array.from({ length: 4 * KEPT_BLOCKS }, () => blocks.take());
  const first = takeBatch();
  for (const block of first) block.release();
  assert.equal(new Set([...first, ...takeBatch()]).size, first.length);
});
