/**
 * Notices calls of `res.revalidate()` that Next.js has joined to an earlier call for the same page. Such a request creates a
 * handler, but never uses it, so it invalidates nothing:
 *
 *   request 1   get ── reads the old price ─────────────────────────────── set
 *   request 2                              the price changes ── joins request 1
 *
 * The handler is not told the path of that request. Every page whose render it may have joined is therefore made stale. If the
 * request was for another page, that costs one more render.
 *
 * Next.js creates further handlers for each request, but calls `resetRequestCache` on those at once, which counts as a use.
 */
import { BoundedMap } from '../../base/index.js';

/** Only the latest requests matter, because the question is whether any has begun since a given time. */
const MAX_REMEMBERED = 256;

export class JoinedRevalidations {
  /** The handlers of such requests that have done nothing yet, with the times of their creation. */
  readonly #unused = new BoundedMap<object, number>(MAX_REMEMBERED);

  created(handler: object, atMs: number): void {
    this.#unused.set(handler, atMs);
  }

  used(handler: object): void {
    this.#unused.delete(handler);
  }

  /** True if a request may have joined a render that began at `startMs`. */
  hasAnySince(startMs: number): boolean {
    for (const createdMs of this.#unused.values()) if (createdMs >= startMs) return true;
    return false;
  }
}
