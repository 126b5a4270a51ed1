/**
 * Returns memory that the store no longer needs to the operating system, for example after a flush, after many keys have
 * expired, or after `maxmemory` was lowered.
 *
 *   idle ──memory has been unused for UNUSED_MS, or MEMORY PURGE──> shrinking ──no more chunks can be dropped──> idle
 *
 * The store shrinks in the cron's slices of upkeep, so requests never wait for more than one slice. A dropped chunk is only
 * freed by a garbage collection, so one is started whenever the store has dropped some.
 */
import type { Store } from '../store/index.js';

/**
 * glibc always maps an allocation of this size separately. It may serve smaller ones from its heap, which does not return
 * them to the operating system when they are freed.
 */
export const MIN_CHUNK_BYTES = 32 * 2 ** 20;

/** Memory that is needed again within this time is kept. The allocator of Redis waits as long. */
const UNUSED_MS = 10_000;
/** Less memory is not worth a garbage collection, unless an operator asks for it. */
const MIN_UNUSED_BYTES = 16 * 2 ** 20;

type ShrinkingStore = Pick<Store, 'returnableBytes' | 'shrink' | 'droppedChunks'>;

export class MemoryReturn {
  readonly #store: ShrinkingStore;
  readonly #collectGarbage: () => Promise<void>;
  #unusedSinceMs: number | undefined = undefined;
  #isShrinking = false;
  #isCollecting = false;
  /** MEMORY PURGE also frees other garbage, such as the buffers of closed clients. */
  #isPurgeDue = false;
  /** The store's `droppedChunks` when the last collection began. */
  #collectedChunks = 0;

  constructor(store: ShrinkingStore, collectGarbage: () => Promise<void>) {
    this.#store = store;
    this.#collectGarbage = collectGarbage;
  }

  /** Begins to return memory without the usual delay. */
  purge(): void {
    this.#isShrinking = true;
    this.#isPurgeDue = true;
  }

  tick(nowMs: number): void {
    if (this.#store.returnableBytes < MIN_UNUSED_BYTES) this.#unusedSinceMs = undefined;
    else this.#unusedSinceMs ??= nowMs;
    if (nowMs - (this.#unusedSinceMs ?? nowMs) >= UNUSED_MS) this.#isShrinking = true;
    const hasGarbage = this.#isPurgeDue || this.#store.droppedChunks !== this.#collectedChunks;
    if (hasGarbage && !this.#isCollecting) void this.#collect();
  }

  /** Does a small part of the work. Returns whether more is left. */
  step(): boolean {
    this.#isShrinking &&= this.#store.shrink();
    return this.#isShrinking;
  }

  async #collect(): Promise<void> {
    this.#isPurgeDue = false;
    this.#collectedChunks = this.#store.droppedChunks;
    this.#isCollecting = true;
    await this.#collectGarbage();
    this.#isCollecting = false;
  }
}
