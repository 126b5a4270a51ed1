/** The handler for `cacheHandler`, which stores pages, route handlers, fetches and images. */
import { type BuildInfo, buildInfoOf } from './build-info.js';
import { keyFor } from './entry-format.js';
import type { Durations, EntryStore } from './entry-store.js';
import { timestamp } from './render-stamps.js';
import type { Stamp } from './tag-records.js';

/** What Next.js passes to the constructor of a `cacheHandler`. */
export interface HandlerContext {
  readonly serverDistDir?: string | undefined;
  readonly _requestHeaders?: Readonly<Record<string, unknown>> | undefined;
}

/** The lifetime of a page, in seconds. */
interface CacheControl {
  readonly revalidate: number | false;
  readonly expire?: number | undefined;
}

interface CallContext {
  readonly kind?: string;
  readonly tags?: readonly string[] | undefined;
  readonly softTags?: readonly string[] | undefined;
  readonly cacheControl?: CacheControl | undefined;
}

interface Value {
  readonly kind: string;
  readonly headers?: Readonly<Record<string, unknown>> | undefined;
}

interface CachedValue {
  readonly lastModified: number;
  readonly value: Value | null;
  readonly cacheControl?: CacheControl | undefined;
}

/** The fields of the value, next to two of our own. A page that was not found has no value, and so no `kind`. */
type StoredValue = Partial<Value> & Omit<CachedValue, 'value'>;

const TAGS_HEADER = 'x-next-cache-tags';
const STALE_PAGE: CacheControl = { revalidate: 1 };
const REVALIDATE_HEADER = 'x-prerender-revalidate';

/** Next.js creates one instance for each request, and a single one for all images. */
export class PageCacheHandler {
  readonly #store: EntryStore;
  readonly #build: BuildInfo;
  readonly #createdMs = timestamp();
  /** When the first read of this request finished. Next.js starts to render only after that. */
  #firstReadMs: number | undefined;
  /** True if this request comes from `res.revalidate()`, until its page has been invalidated. */
  #isRevalidation: boolean;
  /** The page that was served. If its next render fails, Next.js stores it again, which must not make it fresh. */
  #served: { readonly value: Value | null; readonly stamp: Stamp } | undefined;
  /** The stale fetches that were served and have not been replaced, so that the page may contain them. */
  readonly #staleFetches = new Map<string, Stamp>();

  constructor(store: EntryStore, context: HandlerContext | undefined) {
    this.#store = store;
    this.#build = buildInfoOf(context?.serverDistDir);
    const secret = context?._requestHeaders?.[REVALIDATE_HEADER];
    this.#isRevalidation = secret !== undefined && secret === this.#build.revalidationSecret;
  }

  /** Returns an entry, unless one of its tags has expired. */
  async get(key: string, context: CallContext = {}): Promise<CachedValue | null> {
    const { kind, tags = [], softTags = [] } = context;
    const readerTags = isPage(kind) ? [ownTagOf(key)] : tags.concat(softTags);
    if (this.#isRevalidation && isPage(kind)) {
      // Next.js would only overwrite the page. That write could be lost, or be overtaken by an older render.
      this.#isRevalidation = false;
      await this.#store.invalidate(readerTags, {});
    }
    const found = await this.#store.read<StoredValue>(this.#keyFor(kind, key), readerTags);
    this.#firstReadMs ??= timestamp();
    if (found === undefined) return null;
    const { stamp, allTags: _tags, lastModified, cacheControl, ...fields } = found.entry;
    const value = fields.kind === undefined ? null : (fields as Value);
    if (isPage(kind)) this.#served = { value, stamp };
    if (!found.isStale) return { lastModified, value, cacheControl };
    // The interface has no way to call an entry stale, other than by its age.
    if (isPage(kind))
      return { lastModified: Math.min(lastModified, timestamp() - 2_000), value, cacheControl: STALE_PAGE };
    this.#staleFetches.set(key, stamp);
    return { lastModified: Number.MIN_SAFE_INTEGER, value };
  }

  /** Stores an entry, unless one of its tags has been invalidated since the request began. */
  async set(key: string, value: Value | null, context: CallContext = {}): Promise<void> {
    const { cacheControl, tags = [] } = context;
    const kind = value?.kind;
    const lastModified = timestamp();
    const fields: StoredValue = { ...value, lastModified, cacheControl };
    this.#staleFetches.delete(key);
    await this.#store.write(this.#keyFor(kind, key), fields, {
      tags: isPage(kind) ? [ownTagOf(key), ...tags, ...headerTagsOf(value)] : tags,
      // Images have no tags, so it does not matter when their optimization began.
      startMs: kind === 'IMAGE' ? lastModified : (this.#firstReadMs ?? this.#createdMs),
      reused: isPage(kind) ? this.#stampsReusedBy(value) : [],
      lifetimeMs: cacheControl?.expire === undefined ? undefined : cacheControl.expire * 1_000,
    });
  }

  /** Invalidates tags on all instances. With `durations`, their entries are served as stale until `expire`. */
  revalidateTag(tags: string | readonly string[], durations?: Durations): Promise<void> {
    return this.#store.invalidate(typeof tags === 'string' ? [tags] : tags, durations);
  }

  /** Does nothing, because the handler keeps no entries in memory. */
  resetRequestCache(): void {}

  #stampsReusedBy(page: Value | null): Stamp[] {
    const served = this.#served;
    return page !== null && page === served?.value ? [served.stamp] : [...this.#staleFetches.values()];
  }

  /** A page refers to the scripts of its build, so builds do not share pages. They do share fetches and images. */
  #keyFor(kind: string | undefined, key: string): string {
    if (!isPage(kind)) return keyFor(kind === 'FETCH' ? 'fetch' : 'image', key);
    // If `deploymentId` is configured, all builds have the same ID.
    return keyFor('page', `${this.#build.id}${process.env.NEXT_DEPLOYMENT_ID ?? ''}:${key}`);
  }
}

/** Route handlers and redirects count as pages. */
function isPage(kind: string | undefined): boolean {
  return kind !== 'FETCH' && kind !== 'IMAGE';
}

/** The tag through which `res.revalidate()` invalidates a page. */
function ownTagOf(key: string): string {
  return `_page_${key}`;
}

function headerTagsOf(page: Value | null): string[] {
  const header = page?.headers?.[TAGS_HEADER];
  return typeof header === 'string' && header !== '' ? header.split(',') : [];
}
