/** The handler for `cacheHandler`, which stores pages, route handlers, fetches and images. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { keyFor } from './entry-format.js';
import type { Durations, EntryStore } from './entry-store.js';
import { timestamp } from './render-stamps.js';

/** What Next.js passes to the constructor of a `cacheHandler`. */
export interface HandlerContext {
  readonly serverDistDir?: string | undefined;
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
const buildIds = new Map<string, string>();

/** Next.js creates one instance for each request, and a single one for all images. */
export class PageCacheHandler {
  readonly #store: EntryStore;
  readonly #serverDistDir: string | undefined;
  readonly #createdMs = timestamp();
  /** When the first read of this request finished. Next.js starts to render only after that. */
  #firstReadMs: number | undefined;

  constructor(store: EntryStore, context: HandlerContext | undefined) {
    this.#store = store;
    this.#serverDistDir = context?.serverDistDir;
  }

  /** Returns an entry, unless one of its tags has expired. */
  async get(key: string, context: CallContext = {}): Promise<CachedValue | null> {
    const { kind, tags = [], softTags = [] } = context;
    const found = await this.#store.read<StoredValue>(this.#keyFor(kind, key), tags.concat(softTags));
    this.#firstReadMs ??= timestamp();
    if (found === undefined) return null;
    const { stamp: _stamp, allTags: _tags, lastModified, cacheControl, ...fields } = found.entry;
    const value = fields.kind === undefined ? null : (fields as Value);
    if (!found.isStale) return { lastModified, value, cacheControl };
    // The interface has no way to call an entry stale, other than by its age.
    if (kind === 'FETCH') return { lastModified: Number.MIN_SAFE_INTEGER, value };
    return { lastModified: Math.min(lastModified, timestamp() - 2_000), value, cacheControl: STALE_PAGE };
  }

  /** Stores an entry, unless one of its tags has been invalidated since the request began. */
  async set(key: string, value: Value | null, context: CallContext = {}): Promise<void> {
    const { cacheControl, tags = [] } = context;
    const header = value?.headers?.[TAGS_HEADER];
    const lastModified = timestamp();
    const fields: StoredValue = { ...value, lastModified, cacheControl };
    await this.#store.write(this.#keyFor(value?.kind, key), fields, {
      tags: typeof header === 'string' && header !== '' ? tags.concat(header.split(',')) : tags,
      // Images have no tags, so it does not matter when their optimization began.
      startMs: value?.kind === 'IMAGE' ? lastModified : (this.#firstReadMs ?? this.#createdMs),
      lifetimeMs: cacheControl?.expire === undefined ? undefined : cacheControl.expire * 1_000,
    });
  }

  /** Invalidates tags on all instances. With `durations`, their entries are served as stale until `expire`. */
  revalidateTag(tags: string | readonly string[], durations?: Durations): Promise<void> {
    return this.#store.invalidate(typeof tags === 'string' ? [tags] : tags, durations);
  }

  /** Does nothing, because the handler keeps no entries in memory. */
  resetRequestCache(): void {}

  /** A page refers to the scripts of its build, so builds do not share pages. They do share fetches and images. */
  #keyFor(kind: string | undefined, key: string): string {
    if (kind === 'FETCH') return keyFor('fetch', key);
    if (kind === 'IMAGE') return keyFor('image', key);
    return keyFor('page', `${buildIdOf(this.#serverDistDir)}:${key}`);
  }
}

/** If `deploymentId` is configured, all builds have the same BUILD_ID. */
function buildIdOf(serverDistDir = ''): string {
  let id = buildIds.get(serverDistDir);
  if (id === undefined) {
    try {
      id = readFileSync(join(serverDistDir, '..', 'BUILD_ID'), 'utf8').trim();
    } catch {
      // The file does not exist yet during a build, and the development server caches no pages.
      id = '';
    }
    buildIds.set(serverDistDir, id);
  }
  return id + (process.env.NEXT_DEPLOYMENT_ID ?? '');
}
