import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block } from '../../base/index.js';
import { PublicationBatch } from './publication-codec.js';
import { PublicationFan } from './publication-fan.js';

/** A batch of `count` publications, the last one with a message of `bytes` bytes. */
function batchOf(count: number, bytes = 0): Uint8Array {
  const block = Block.ofLength(bytes);
  const batch = new PublicationBatch();
  for (let i = 1; i <= count; i++) {
    const messageLength = i === count ? bytes : 0;
    assert.ok(batch.add({ block, channelAt: 0, channelLength: 0, messageAt: 0, messageLength }));
  }
  return batch.take();
}

test('dropped publications are counted for each node', () => {
  const sent: string[] = [];
  const fan = new PublicationFan((to) => {
    sent.push(to);
    if (to === 'gone') fan.settled(batch, false);
  });
  const batch = batchOf(3);
  fan.send(['b', 'gone', 'c'], batch);
  assert.deepEqual(sent, ['b', 'gone', 'c']);
  assert.equal(fan.takeDropped(), 3);
  fan.settled(batch, true);
  assert.equal(fan.takeDropped(), 0);
  fan.settled(batch, false);
  assert.equal(fan.takeDropped(), 3);
});

test('if slow nodes together have too much unsent, new batches are dropped for all nodes', () => {
  const sent: string[] = [];
  const fan = new PublicationFan((to) => void sent.push(to));
  const large = Array.from({ length: 5 }, () => batchOf(1, 16 * 1024 * 1024));
  for (const batch of large.slice(0, 4)) fan.send(['b', 'c'], batch);
  assert.equal(sent.length, 8);
  const [first, , , , last] = large as [Uint8Array, Uint8Array, Uint8Array, Uint8Array, Uint8Array];
  fan.send(['b', 'c'], last);
  assert.equal(sent.length, 8);
  assert.equal(fan.takeDropped(), 2);
  fan.settled(first, true);
  fan.send(['b'], batchOf(1));
  assert.equal(sent.length, 8, 'the other node has not sent the batch yet');
  fan.settled(first, true);
  fan.send(['b'], batchOf(1));
  assert.equal(sent.length, 9);
});
