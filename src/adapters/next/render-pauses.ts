/**
 * Delays the next render of a stale page after one has failed, so that a struggling database does not get a query for each
 * request. Next.js does that by storing the old page again. The handler must not let that make an invalidated page, or one from
 * the build, fresh for all instances, so each process keeps its own pauses.
 */
import { BoundedMap } from '../../base/index.js';
import type { CacheControl, CachedValue, Value } from './page-types.js';
import { timestamp } from './render-readings.js';

/** This is the shortest pause of Next.js itself. */
const PAUSE_SECONDS = 3;
/** If more pages fail, the oldest pauses end early. */
const MAX_PAUSES = 4_096;
const STALE_PAGE: CacheControl = { revalidate: 1 };

export class RenderPauses {
  readonly #failedMs = new BoundedMap<string, number>(MAX_PAUSES);

  failed(key: string): void {
    this.#failedMs.set(key, timestamp());
  }

  succeeded(key: string): void {
    this.#failedMs.delete(key);
  }

  /** Returns a page that Next.js renders again, unless it is paused. A page can only be called stale by means of its age. */
  stalePage(key: string, value: Value | null, lastModified: number): CachedValue {
    const failedMs = this.#failedMs.get(key) ?? 0;
    if (timestamp() - failedMs <= PAUSE_SECONDS * 1_000)
      return { lastModified: failedMs, value, cacheControl: { revalidate: PAUSE_SECONDS } };
    return { lastModified: Math.min(lastModified, timestamp() - 2_000), value, cacheControl: STALE_PAGE };
  }
}
