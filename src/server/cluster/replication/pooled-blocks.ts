/**
 * Reference-counted blocks for effects. A busy primary fills a thousand a second; with new memory for each, the garbage
 * collector would take a tenth of the node's CPU.
 *
 * A missing `release` is harmless. One that comes too early lets others overwrite data that replicas still need, so
 * only the backlog releases, after it has dropped the groups.
 */
import { assert, Block } from '../../../base/index.js';

/** Free blocks to keep. They count in the memory budget. */
export const KEPT_BLOCKS = 4;
/**
 * A replica takes the blocks for a whole batch before its backlog releases as many. Further free blocks are therefore
 * reused too, unless the garbage collector has taken them. This many are enough for the largest batch.
 */
const WEAK_BLOCKS = 16;
/** A batch has up to this many effects that are too large to share a block. */
const WEAK_OWN_BLOCKS = 64;
const SIZES_PER_DOUBLING = 16;
const LARGEST_REUSED_BYTES = 2 * 1024 * 1024;

export class EffectBlockPool {
  readonly blockBytes: number;
  readonly #kept: PooledBlock[] = [];
  readonly #weak: WeakRef<PooledBlock>[] = [];
  readonly #onFree = (block: PooledBlock): void => {
    if (this.#kept.length < KEPT_BLOCKS) this.#kept.push(block);
    else if (this.#weak.length < WEAK_BLOCKS) this.#weak.push(new WeakRef(block));
  };

  constructor(blockBytes: number) {
    this.blockBytes = blockBytes;
  }

  /** Returns a block that the caller retains. Its content is undefined. */
  take(): PooledBlock {
    const free = this.#kept.pop() ?? this.#weak.pop()?.deref();
    const taken = free ?? new PooledBlock(Block.ofLength(this.blockBytes), this.#onFree);
    taken.retain();
    return taken;
  }
}

/** Reuses the memory of groups that have a block of their own, unless the garbage collector has taken it. */
export class OwnBlocks {
  /** By their size, which is one of SIZES_PER_DOUBLING between two powers of two. */
  readonly #free = new Map<number, WeakRef<ArrayBufferLike>[]>();
  readonly #onFree = ({ block }: PooledBlock): void => {
    const { buffer } = block.bytes;
    const free = this.#free.get(buffer.byteLength);
    if (free !== undefined && free.length < WEAK_OWN_BLOCKS) free.push(new WeakRef(buffer));
  };

  /** Returns a block of exactly this length. Its content is undefined. */
  take(bytes: number): Block {
    if (bytes > LARGEST_REUSED_BYTES) return Block.ofLength(bytes);
    const step = 2 ** (31 - Math.clz32(bytes)) / SIZES_PER_DOUBLING;
    const size = Math.ceil(bytes / step) * step;
    const free = this.#free.get(size) ?? [];
    this.#free.set(size, free);
    return new Block(new Uint8Array(free.pop()?.deref() ?? new ArrayBuffer(size), 0, bytes));
  }

  /** Returns the count of references to a block that has one group. */
  counted(block: Block): PooledBlock {
    return new PooledBlock(block, this.#onFree);
  }
}

export class PooledBlock {
  readonly block: Block;
  readonly #onFree: (block: PooledBlock) => void;
  #references = 0;

  constructor(block: Block, onFree: (block: PooledBlock) => void) {
    this.block = block;
    this.#onFree = onFree;
  }

  retain(): void {
    this.#references++;
  }

  release(): void {
    assert(this.#references > 0, 'a block is released only as often as it was retained');
    if (--this.#references === 0) this.#onFree(this);
  }
}
