/**
 * Keeps the keys that one query has loaded together, so that one query reloads them. With a random number for each key, jitter
 * and early refreshes would split a batch into many small ones.
 *
 * The keys of a batch share one draw for each purpose. Once one of them is refreshed, so are the others that are nearly due, which
 * also brings together keys that were loaded at slightly different times.
 */
import type { RandomSource } from '../../base/index.js';
import { mayRefreshAlong, refreshesEarly } from './early-refresh.pure.js';

export class BatchFreshness {
  /** True once a key of the batch is known to be due for a refresh. */
  isRefreshing = false;
  readonly #keysPerLoad: number;
  #window: RandomSource | undefined;
  #jitter: RandomSource | undefined;
  #fills = 0;

  /** @param keysPerLoad A larger batch takes several queries, whose values must not expire together. */
  constructor(keysPerLoad: number) {
    this.#keysPerLoad = keysPerLoad;
  }

  /** Works like `refreshesEarly`. */
  refreshes(remainingMs: number, leadMs: number, random: RandomSource): boolean {
    if (!mayRefreshAlong(remainingMs, leadMs)) return false;
    this.#window ??= oneDraw(random);
    this.isRefreshing ||= refreshesEarly(remainingMs, leadMs, this.#window);
    return this.isRefreshing;
  }

  /** Returns the source for the jitter of the next value. */
  jitter(random: RandomSource): RandomSource {
    if (this.#fills++ % this.#keysPerLoad === 0 || this.#jitter === undefined) this.#jitter = oneDraw(random);
    return this.#jitter;
  }
}

function oneDraw(random: RandomSource): RandomSource {
  const draw = random.uint32();
  return { uint32: () => draw, below: (limit) => draw % limit };
}
