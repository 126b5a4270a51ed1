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
