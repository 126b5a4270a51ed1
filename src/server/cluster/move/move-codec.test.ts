import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block } from '../../../base/index.js';
import { ABORTED, type MoveMessage } from '../../../cluster/index.js';
import { BusError } from '../../bus/bus-error.js';
import { type EffectGroup, EffectWriter } from '../replication/effects.js';
import { encodeReplication } from '../replication/replication-codec.js';
import { batchOf } from '../replication/stores.testkit.js';
import { decodeMove, encodeMove, isMoveMessage } from './move-codec.js';

const id = { shard: 3, epoch: 2 ** 40, attempt: 7 };

function deleteOf(key: string): EffectGroup {
  const groups: EffectGroup[] = [];
  const writer = new EffectWriter((group) => void groups.push(group));
  writer.removed(Block.of(key), 0, key.length);
  writer.close();
  return groups[0];
}

function messages(): MoveMessage<EffectGroup>[] {
  const ranges = [
    { first: 0, last: 0 },
    { first: 9, last: 16_383 },
  ];
  return [
    { kind: 'move/offer', ...id, targetEpoch: 5, batches: 12, isPaused: true, ranges },
    { kind: 'move/batch', ...id, number: 0, writes: [] },
    { kind: 'move/batch', ...id, number: 1, writes: [deleteOf('a'), deleteOf('bc')] },
    ...[ABORTED, -1, 0, 99].map((confirmed) => ({ kind: 'move/answer', ...id, confirmed }) as const),
  ];
}

function comparable(message: MoveMessage<EffectGroup>): object {
  if (message.kind !== 'move/batch') return message;
  return {
    ...message,
    writes: message.writes.map(({ block, at, length }) => [...block.bytes.subarray(at, at + length)]),
  };
}

test('each message of a move is decoded as it was encoded, and is told apart from replication', () => {
  for (const message of messages()) {
    const expected = comparable(message);
    const bytes = encodeMove(message);
    assert.ok(isMoveMessage(bytes));
    assert.deepEqual(comparable(decodeMove(bytes)), expected);
  }
  assert.equal(isMoveMessage(encodeReplication(batchOf([]))), false);
});

test('a message that is cut short or too long is refused', () => {
  for (const bytes of messages().map((message) => encodeMove(message))) {
    for (let length = 0; length < bytes.length; length++)
      assert.throws(() => decodeMove(bytes.subarray(0, length)), BusError);
    assert.throws(() => decodeMove(Uint8Array.of(...bytes, 0)), BusError);
  }
});
