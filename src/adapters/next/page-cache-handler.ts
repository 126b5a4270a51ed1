/** The handler for `cacheHandler`, which stores pages, route handlers, fetches and images. */
import { type BuiltPages, INNER_HEADER, REVALIDATE_HEADER } from './built-pages.js';
import { keyFor } from './entry-format.js';
import type { Durations, EntryStore, Found } from './entry-store.js';
import { ownTagOf, tagsOfPage } from './page-keys.js';
import type { CachedValue, CallContext, HandlerContext, Value } from './page-types.js';
import { timestamp } from './render-readings.js';
import type { Reading } from './tag-records.js';

/** The fields of the value, next to two of our own. A page that was not found has no value, and so no `kind`. */
type StoredValue = Partial<Value> & Omit<CachedValue, 'value'>;

/**
 * The headers of the requests that have read a page, on an early version of Next.js. Such a version may read the fetches of
 * the page through another instance of the handler, and may build the page from a stale result of `unstable_cache`.
 */
const pageRequests = new WeakSet<object>();

/** Next.js creates at least one instance for each request, and a single one for all images. */
export class PageCacheHandler {
  readonly #store: EntryStore;
  readonly #pages: BuiltPages;
  readonly #context: HandlerContext;
  readonly #createdMs = timestamp();
  /** When the first read of this request finished. Next.js starts to render only after that. */
  #firstReadMs: number | undefined;
  /** True if this request comes from `res.revalidate()`, or is an inner request of `BuiltPages`. */
  readonly #isRevalidation: boolean;
  #hasInvalidatedPage = false;
  /** The page that was served. If its next render fails, Next.js stores it again, which must not make it fresh. */
  #served: { readonly value: Value | null; readonly reading: Reading } | undefined;
  /** The page that a visitor has received, from the cache or the build. Any render after that runs in the background. */
  #sent: CachedValue | null = null;
  /** The stale fetches that were served and have not been replaced, so that the page may contain them. */
  readonly #staleFetches = new Map<string, Reading>();

  constructor(store: EntryStore, pages: BuiltPages, context: HandlerContext) {
    this.#store = store;
    this.#pages = pages;
    this.#context = context;
    const secret = context._requestHeaders?.[REVALIDATE_HEADER];
    this.#isRevalidation = secret !== undefined && secret === pages.build.revalidationSecret;
    if (this.#isRevalidation && context._requestHeaders?.[INNER_HEADER] === undefined)
      store.joinedRevalidations.created(this, this.#createdMs);
  }

  /** Returns an entry, unless one of its tags has expired. */
  async get(key: string, context: CallContext = {}): Promise<CachedValue | null> {
    this.#noteUse();
    if (!isPage(context.kind)) return this.#getData(key, context);
    const { next } = this.#pages;
    const page = await this.#getPage(key, context);
    if (!this.#isRevalidation) this.#sent = page;
    if (page?.cacheControl !== undefined) next.announceLifetime(key, page.cacheControl);
    return page;
  }

  /** Stores an entry, unless one of its tags has been invalidated since the request began. */
  async set(key: string, value: Value | null, context: CallContext = {}): Promise<void> {
    const { cacheControl, tags = [] } = context;
    const kind = value?.kind;
    const lastModified = timestamp();
    if (this.#sent !== null && value !== this.#sent.value && this.#pages.isDoubtfulRedirect(value)) {
      // The inner request may join the render that is waiting for this call. If it fails, the page remains stale.
      this.#pages.render(key).catch(() => {});
      return;
    }
    if (isPage(kind) && !this.#pages.accept(key, { lastModified, value, cacheControl })) return;
    if (isPage(kind) && this.#isServedPage(value)) this.#pages.pauses.failed(key);
    else if (isPage(kind)) this.#pages.pauses.succeeded(key);
    const startMs = this.#firstReadMs ?? this.#createdMs;
    const fields: StoredValue = { ...value, lastModified, cacheControl };
    this.#staleFetches.delete(key);
    await this.#store.write(this.#keyFor(kind, key), fields, {
      tags: isPage(kind) ? [...tagsOfPage(key, value), ...tags] : tags,
      // Images have no tags, so it does not matter when their optimization began.
      startMs: kind === 'IMAGE' ? lastModified : startMs,
      reused: isPage(kind) ? this.#readingsReusedBy(value) : [],
      lifetimeMs: cacheControl?.expire === undefined ? undefined : cacheControl.expire * 1_000,
    });
    // Requests can join the render until this method returns, so this check comes after the write.
    if (isPage(kind) && this.#store.joinedRevalidations.hasAnySince(startMs))
      await this.#store.invalidate([ownTagOf(key)], {});
  }

  /** Invalidates tags on all instances. With `durations`, their entries are served as stale until `expire`. */
  revalidateTag(tags: string | readonly string[], durations?: Durations): Promise<void> {
    return this.#store.invalidate(typeof tags === 'string' ? [tags] : tags, durations);
  }

  /** The handler keeps no entries in memory, so it has nothing to reset. */
  resetRequestCache(): void {
    this.#noteUse();
  }

  #noteUse(): void {
    if (this.#isRevalidation) this.#store.joinedRevalidations.used(this);
  }

  async #getData(key: string, { kind, tags = [], softTags = [] }: CallContext): Promise<CachedValue | null> {
    const found = await this.#store.read<StoredValue>(this.#keyFor(kind, key), tags.concat(softTags));
    this.#firstReadMs ??= timestamp();
    if (typeof found === 'string') return null;
    const cached = cachedValueOf(found);
    if (!found.isStale) return cached;
    if (pageRequests.has(this.#context._requestHeaders as object)) return null;
    const { stamp: reading, allTags } = found.entry;
    this.#staleFetches.set(key, reading);
    this.#store.staleFetches.served(allTags.concat(tags), reading);
    return { lastModified: Number.MIN_SAFE_INTEGER, value: cached.value };
  }

  async #getPage(key: string, context: CallContext): Promise<CachedValue | null> {
    const [pages, { kind }, headers] = [this.#pages, context, this.#context._requestHeaders];
    const found = await this.#readPage(key);
    this.#firstReadMs ??= timestamp();
    if (pages.next.isEarly && headers !== undefined && !isFresh(found)) pageRequests.add(headers);
    if (typeof found !== 'string') {
      const cached = cachedValueOf(found);
      pages.supersede(key);
      this.#served = { value: cached.value, reading: found.entry.stamp };
      return found.isStale ? pages.pauses.stalePage(key, cached.value, cached.lastModified) : cached;
    }
    // An expired entry shows that the page has been rendered since the build, and has probably been invalidated after that.
    const mayUseBuild = found === 'missing' && !this.#isRevalidation;
    const prerendered = mayUseBuild ? await pages.prerendered(key, context, this.#context) : null;
    if (prerendered !== null) return prerendered;
    if (!this.#isRevalidation && (await pages.needsInnerRequest(key, context, this.#context)))
      return pages.render(key);
    return pages.needsPlaceholder(key, context) ? pages.placeholder(kind as string) : null;
  }

  async #readPage(key: string): Promise<Found<StoredValue> | 'missing' | 'expired'> {
    const tags = [ownTagOf(key)];
    if (this.#isRevalidation && !this.#hasInvalidatedPage) {
      // The outer request has just missed the page, and holds its ticket.
      if (this.#context._requestHeaders?.[INNER_HEADER] !== undefined) return 'missing';
      // Next.js would only overwrite the page. That write could be lost, or be overtaken by an older render.
      this.#hasInvalidatedPage = true;
      await this.#store.invalidate(tags, {});
    }
    return this.#store.read<StoredValue>(this.#keyFor(undefined, key), tags);
  }

  /** True if Next.js is storing the page that it has been served, which it does when a render fails. */
  #isServedPage(page: Value | null): boolean {
    return page !== null && page === this.#served?.value;
  }

  #readingsReusedBy(page: Value | null): Reading[] {
    const served = this.#served;
    return served !== undefined && this.#isServedPage(page)
      ? [served.reading]
      : [...this.#staleFetches.values()];
  }

  /** A page refers to the scripts of its build, so builds do not share pages. They do share fetches and images. */
  #keyFor(kind: string | undefined, key: string): string {
    if (!isPage(kind)) return keyFor(kind === 'FETCH' ? 'fetch' : 'image', key);
    // One build can be deployed several times, and its pages contain the ID of their deployment.
    return keyFor('page', `${this.#pages.build.id}${process.env.NEXT_DEPLOYMENT_ID ?? ''}:${key}`);
  }
}

/** Route handlers and redirects count as pages. */
function isPage(kind: string | undefined): boolean {
  return kind !== 'FETCH' && kind !== 'IMAGE';
}

/** True if Next.js will serve the page without rendering it again. */
function isFresh(found: Found<StoredValue> | string): boolean {
  if (typeof found === 'string' || found.isStale) return false;
  const { lastModified, cacheControl } = found.entry;
  return timestamp() < lastModified + (cacheControl?.revalidate || Number.POSITIVE_INFINITY) * 1_000;
}

function cachedValueOf({ entry }: Found<StoredValue>): CachedValue {
  const { stamp: _reading, allTags: _tags, lastModified, cacheControl, ...fields } = entry;
  return { lastModified, value: fields.kind === undefined ? null : (fields as Value), cacheControl };
}
