/**
 * Reference-counted blocks for effects. A busy primary fills a thousand a second; with new memory for each, the garbage
 * collector would take a tenth of the node's CPU.
 *
 * A missing `release` is harmless. One that comes too early lets others overwrite data that replicas still need, so
 * only the backlog releases, after it has dropped the groups.
 */
import { assert, Block } from '../../../base/index.js';

/** Free blocks to keep. 16 would save a replica 3 % of its CPU, but they count in the memory budget. */
export const KEPT_BLOCKS = 4;

export class EffectBlockPool {
  readonly blockBytes: number;
  readonly #free: PooledBlock[] = [];

  constructor(blockBytes: number) {
    this.blockBytes = blockBytes;
  }

  /** Returns a block that the caller retains. Its content is undefined. */
  take(): PooledBlock {
    const taken = this.#free.pop() ?? new PooledBlock(Block.ofLength(this.blockBytes), this.#free);
    taken.retain();
    return taken;
  }
}

export class PooledBlock {
  readonly block: Block;
  readonly #free: PooledBlock[];
  #references = 0;

  constructor(block: Block, free: PooledBlock[]) {
    this.block = block;
    this.#free = free;
  }

  retain(): void {
    this.#references++;
  }

  release(): void {
    assert(this.#references > 0, 'a block is released only as often as it was retained');
    this.#references--;
    if (this.#references === 0 && this.#free.length < KEPT_BLOCKS) this.#free.push(this);
  }
}
