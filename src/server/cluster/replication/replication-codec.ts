/**
 * Replication messages as bytes.
 *
 *   byte 1   format, byte 2 kind; then, little endian, words of 4 bytes and numbers of 8 (float64)
 *   attach   shard, epoch, replicaMs, flag held, [epoch, offset of what is held]
 *   batch    shard, epoch, session, number, offset, clockMs, heardMs, askedMs, flags full 1, complete 2,
 *            count of writes, count of slice groups, then for each: length, effects (effects.ts)
 *   done     shard, epoch, session, batches, offset, clockMs, replicaMs, flag complete
 *
 * Received messages are checked down to the last effect. The writes of a batch are copied, since they stay in the
 * backlog longer than its slice.
 */
import { Block } from '../../../base/index.js';
import type { History, ReplicationMessage } from '../../../cluster/index.js';
import type { Room } from '../../bus/message-buffers.js';
import { type EffectGroup, EffectWriter, releaseGroup } from './effects.js';
import { garbage, HEAD_BYTES, NUMBER_BYTES, Reader, WORD_BYTES, Writer } from './message-fields.js';

type Message = ReplicationMessage<EffectGroup>;
type Attach = Extract<Message, { kind: 'replication/attach' }>;
type Batch = Extract<Message, { kind: 'replication/batch' }>;
type Done = Extract<Message, { kind: 'replication/done' }>;

const ATTACH = 1;
const BATCH = 2;
const DONE = 3;

const ATTACH_BYTES = HEAD_BYTES + WORD_BYTES + 2 * NUMBER_BYTES + 1;
const BATCH_BYTES = HEAD_BYTES + WORD_BYTES + 7 * NUMBER_BYTES + 1 + 2 * WORD_BYTES;
const DONE_BYTES = HEAD_BYTES + WORD_BYTES + 6 * NUMBER_BYTES + 1;

const FULL = 1;
const COMPLETE = 2;

export function encodeReplication(message: Message, room?: Room): Uint8Array {
  if (message.kind === 'replication/batch') return encodeBatch(message, room);
  return message.kind === 'replication/attach' ? encodeAttach(message, room) : encodeDone(message, room);
}

/** Encodes a message that is sent once: the groups of its slice are released. */
export function encodeToSend(message: Message, room?: Room): Uint8Array {
  const bytes = encodeReplication(message, room);
  if (message.kind === 'replication/batch') message.slice.forEach(releaseGroup);
  return bytes;
}

/** Decodes messages. Small writes share blocks. */
export class ReplicationDecoder {
  #kept: EffectGroup[] = [];
  readonly #keeper = new EffectWriter((group) => void this.#kept.push(group));

  /** Throws a BusError with code `garbage` or `version` for an invalid message. */
  decode(bytes: Uint8Array): Message {
    const reader = new Reader(new Block(bytes));
    const kind = reader.kind();
    if (!Object.hasOwn(decoders, kind)) garbage('an unknown kind of replication message');
    const message = decoders[kind as keyof typeof decoders](reader);
    reader.end();
    if (message.kind !== 'replication/batch') return message;
    return { ...message, writes: this.#keep(message.writes) };
  }

  /** Copies the groups out of the message. */
  #keep(groups: readonly EffectGroup[]): EffectGroup[] {
    for (const group of groups) {
      this.#keeper.copy(group);
      this.#keeper.close();
    }
    const kept = this.#kept;
    this.#kept = [];
    return kept;
  }
}

function encodeAttach({ shard, epoch, held, replicaMs }: Attach, room: Room | undefined): Uint8Array {
  const writer = new Writer(ATTACH, ATTACH_BYTES + (held === undefined ? 0 : 2 * NUMBER_BYTES), room);
  writer.word(shard);
  writer.numbers(epoch, replicaMs);
  writer.byte(held === undefined ? 0 : 1);
  if (held !== undefined) writer.numbers(held.epoch, held.offset);
  return writer.bytes;
}

function decodeAttach(reader: Reader): Attach {
  const of = { shard: reader.word(), epoch: reader.count(), replicaMs: reader.time() };
  const isHeld = reader.flags(1) === 1;
  const held: History | undefined = isHeld ? { epoch: reader.count(), offset: reader.count() } : undefined;
  return { kind: 'replication/attach', ...of, held };
}

function encodeBatch(batch: Batch, room: Room | undefined): Uint8Array {
  const { epoch, session, number, offset, clockMs, heardMs, askedMs, writes, slice } = batch;
  let length = BATCH_BYTES;
  for (const group of [...writes, ...slice]) length += WORD_BYTES + group.length;
  const writer = new Writer(BATCH, length, room);
  writer.word(batch.shard);
  writer.numbers(epoch, session, number, offset, clockMs, heardMs, askedMs);
  writer.byte((batch.isFull ? FULL : 0) | (batch.isComplete ? COMPLETE : 0));
  writer.word(writes.length);
  writer.word(slice.length);
  for (const group of [...writes, ...slice]) writer.group(group);
  return writer.bytes;
}

function decodeBatch(reader: Reader): Batch {
  const of = { shard: reader.word(), epoch: reader.count(), session: reader.count(), number: reader.count() };
  const offset = reader.count();
  const times = { clockMs: reader.time(), heardMs: reader.time(), askedMs: reader.time() };
  const flags = reader.flags(FULL | COMPLETE);
  const [isFull, isComplete] = [(flags & FULL) !== 0, (flags & COMPLETE) !== 0];
  const [writeCount, sliceCount] = [reader.word(), reader.word()];
  const [writes, slice] = [reader.groups(writeCount), reader.groups(sliceCount)];
  return { kind: 'replication/batch', ...of, offset, ...times, isFull, isComplete, writes, slice };
}

function encodeDone(done: Done, room: Room | undefined): Uint8Array {
  const { shard, epoch, session, batches, offset, isComplete, clockMs, replicaMs } = done;
  const writer = new Writer(DONE, DONE_BYTES, room);
  writer.word(shard);
  writer.numbers(epoch, session, batches, offset, clockMs, replicaMs);
  writer.byte(isComplete ? 1 : 0);
  return writer.bytes;
}

function decodeDone(reader: Reader): Done {
  const of = {
    shard: reader.word(),
    epoch: reader.count(),
    session: reader.count(),
    batches: reader.count(),
  };
  const offset = reader.count();
  const times = { clockMs: reader.time(), replicaMs: reader.time() };
  return { kind: 'replication/done', ...of, offset, ...times, isComplete: reader.flags(1) === 1 };
}

const decoders = { [ATTACH]: decodeAttach, [BATCH]: decodeBatch, [DONE]: decodeDone };
