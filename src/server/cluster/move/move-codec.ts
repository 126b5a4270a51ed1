/**
 * The messages of a move as bytes. They travel on the replication streams, and have the same head and field types as
 * the messages in replication-codec.ts.
 *
 *   all      shard, epoch, attempt
 *   offer    target's epoch, batches, flag paused, count of ranges, then for each: first slot, last slot
 *   batch    number, count of writes, then for each: length, effects
 *   answer   confirmed, plus 2 so that it is not negative
 */
import { Block } from '../../../base/index.js';
import { ABORTED, type MoveMessage } from '../../../cluster/index.js';
import type { SlotSpan } from '../../../topology/index.js';
import type { Room } from '../../bus/message-buffers.js';
import { type EffectGroup, releaseGroup } from '../replication/effects.js';
import { HEAD_BYTES, NUMBER_BYTES, Reader, WORD_BYTES, Writer } from '../replication/message-fields.js';

type Message = MoveMessage<EffectGroup>;

/** These continue the kinds of replication messages. */
const OFFER = 4;
const BATCH = 5;
const ANSWER = 6;

const ATTEMPT_BYTES = HEAD_BYTES + WORD_BYTES + 2 * NUMBER_BYTES;

export function isMoveMessage(bytes: Uint8Array): boolean {
  return bytes[1] >= OFFER && bytes[1] <= ANSWER;
}

/** Encodes a message that is sent once, and releases the writes of a batch. */
export function encodeMove(message: Message, room?: Room): Uint8Array {
  const begin = (kind: number, bytes: number): Writer => {
    const writer = new Writer(kind, ATTEMPT_BYTES + bytes, room);
    writer.word(message.shard);
    writer.numbers(message.epoch, message.attempt);
    return writer;
  };
  switch (message.kind) {
    case 'move/offer': {
      const { targetEpoch, batches, isPaused, ranges } = message;
      const writer = begin(OFFER, 2 * NUMBER_BYTES + 1 + WORD_BYTES * (1 + 2 * ranges.length));
      writer.numbers(targetEpoch, batches);
      writer.byte(isPaused ? 1 : 0);
      writer.word(ranges.length);
      for (const { first, last } of ranges) {
        writer.word(first);
        writer.word(last);
      }
      return writer.bytes;
    }
    case 'move/batch': {
      const { number, writes } = message;
      const bytes = writes.reduce((sum, { length }) => sum + WORD_BYTES + length, 0);
      const writer = begin(BATCH, NUMBER_BYTES + WORD_BYTES + bytes);
      writer.numbers(number);
      writer.word(writes.length);
      for (const group of writes) writer.group(group);
      writes.forEach(releaseGroup);
      return writer.bytes;
    }
    case 'move/answer': {
      const writer = begin(ANSWER, NUMBER_BYTES);
      writer.numbers(message.confirmed - ABORTED);
      return writer.bytes;
    }
  }
}

/** Throws a BusError for an invalid message. The writes of a batch refer to `bytes`. */
export function decodeMove(bytes: Uint8Array): Message {
  const reader = new Reader(new Block(bytes));
  const message = readMessage(reader.kind(), reader);
  reader.end();
  return message;
}

function readMessage(kind: number, reader: Reader): Message {
  const id = { shard: reader.word(), epoch: reader.count(), attempt: reader.count() };
  if (kind === ANSWER) return { kind: 'move/answer', ...id, confirmed: reader.count() + ABORTED };
  if (kind === BATCH)
    return { kind: 'move/batch', ...id, number: reader.count(), writes: reader.groups(reader.word()) };
  const state = { targetEpoch: reader.count(), batches: reader.count(), isPaused: reader.flags(1) === 1 };
  // The target accepts only the ranges that its own topology names, so their values need no check.
  const ranges: SlotSpan[] = [];
  for (let left = reader.word(); left > 0; left--) ranges.push({ first: reader.word(), last: reader.word() });
  return { kind: 'move/offer', ...id, ...state, ranges };
}
