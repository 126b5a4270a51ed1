/**
 * The requests between MULTI and EXEC. They are copied, and count as unexecuted input, which is limited.
 *
 * A `Request` with its typed arrays takes about 900 bytes, however short it is. So requests are packed into blocks:
 *
 *     [count][length 0][argument 0][length 1][argument 1]...   [count][length 0]...
 */
import { Block, copyBytes } from '../../base/index.js';
import { Request } from '../../resp/index.js';
import type { CommandTraits } from '../command-facts/command-traits.js';

/** The size of a count or a length. */
const WORD_BYTES = 4;
/** The elements of a request in the three arrays, with their room to grow. */
const REQUEST_BYTES = 48;
/** The objects of a block, without its bytes. */
const BLOCK_OBJECT_BYTES = 512;
/** Each shared block is twice as large as the one before it, within these bounds. */
const MIN_BLOCK_BYTES = 512;
const MAX_BLOCK_BYTES = 64 * 1024;
/** A larger request gets a block of its own, so that little of a shared block stays unused. */
const MAX_SHARED_BYTES = MAX_BLOCK_BYTES / 16;

/** This many finished transactions are kept for reuse, each with about 128 KB of blocks at most. */
const KEPT_TRANSACTIONS = 16;
const KEPT_BLOCKS = 8;

const NO_BLOCK = Block.ofLength(0);
/** The typed arrays of a new transaction would cost more than executing two commands. */
const finished: Transaction<never>[] = [];

export class Transaction<Command = CommandTraits> {
  commands: Command[] = [];
  /** A request was refused, so EXEC will be. */
  broken = false;
  /** The memory of the queue. */
  bytes = 0;
  /** The block of each request, and its position there. */
  #blocks: Block[] = [];
  #positions: number[] = [];
  readonly #request = new Request();
  #shared = NO_BLOCK;
  #sharedEnd = 0;
  /** The first shared blocks of earlier uses, and how many shared blocks this use has. */
  readonly #kept: Block[] = [];
  #sharedCount = 0;

  static begin<Command>(): Transaction<Command> {
    return finished.pop() ?? new Transaction<Command>();
  }

  /** Nothing may use the transaction or its requests afterwards. */
  finish(): void {
    const request = this.#request;
    if (finished.length === KEPT_TRANSACTIONS || request.positionBytes > MAX_SHARED_BYTES) return;
    this.commands = [];
    this.#blocks = [];
    this.#positions = [];
    this.broken = false;
    this.bytes = this.#sharedEnd = this.#sharedCount = 0;
    this.#shared = request.block = NO_BLOCK;
    finished.push(this as Transaction<unknown> as Transaction<never>);
  }

  queue(command: Command, { block: source, count, starts, lengths }: Request): void {
    if (this.broken) return;
    let bytes = WORD_BYTES;
    for (let i = 0; i < count; i++) bytes += WORD_BYTES + lengths[i];
    const isShared = bytes <= MAX_SHARED_BYTES;
    let at = isShared ? this.#reserveShared(bytes) : 0;
    const block = isShared ? this.#shared : this.#allocate(bytes);
    this.commands.push(command);
    this.#blocks.push(block);
    this.#positions.push(at);
    this.bytes += REQUEST_BYTES;
    block.view.setInt32(at, count, true);
    at += WORD_BYTES;
    for (let i = 0; i < count; i++) {
      block.view.setInt32(at, lengths[i], true);
      copyBytes(block, at + WORD_BYTES, source, starts[i], lengths[i]);
      at += WORD_BYTES + lengths[i];
    }
  }

  /** The request of `commands[index]`. It is valid until the next call. */
  request(index: number): Request {
    const request = this.#request;
    const block = this.#blocks[index];
    request.block = block;
    request.count = 0;
    let at = this.#positions[index] + WORD_BYTES;
    for (let left = block.view.getInt32(at - WORD_BYTES, true); left > 0; left--) {
      const length = block.view.getInt32(at, true);
      request.push(at + WORD_BYTES, length);
      at += WORD_BYTES + length;
    }
    return request;
  }

  /** Returns the position of `bytes` in the shared block, which is replaced if it is full. */
  #reserveShared(bytes: number): number {
    const capacity = this.#shared.bytes.length;
    if (this.#sharedEnd + bytes > capacity) {
      const length = Math.max(bytes, MIN_BLOCK_BYTES, Math.min(2 * capacity, MAX_BLOCK_BYTES));
      const n = this.#sharedCount++;
      this.#shared = this.#allocate(length, this.#kept[n]);
      if (n < KEPT_BLOCKS) this.#kept[n] = this.#shared;
      this.#sharedEnd = 0;
    }
    this.#sharedEnd += bytes;
    return this.#sharedEnd - bytes;
  }

  #allocate(bytes: number, kept?: Block): Block {
    this.bytes += BLOCK_OBJECT_BYTES + bytes;
    return kept?.bytes.length === bytes ? kept : Block.ofLength(bytes);
  }
}
