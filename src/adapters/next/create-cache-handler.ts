/** Creates the cache handler for Next.js, and the cache behind it. */
import { durationMs } from '../../base/index.js';
import { type Cache, type CacheOptions, ClientOptionsError, createCache } from '../../client/index.js';
import { checkFramework } from '../check-framework.js';
import { aBoolean, checkOptions, type OptionRule } from '../check-options.js';
import { labelBuild } from './build-info.js';
import { BuiltPages } from './built-pages.js';
import { entrySerializer } from './entry-format.js';
import { EntryStore } from './entry-store.js';
import { PageCacheHandler } from './page-cache-handler.js';
import type { HandlerContext } from './page-types.js';
import { createUseCacheMethods, type UseCacheMethods } from './use-cache-handler.js';

const STORAGE_OPTIONS = ['url', 'nodes', 'sentinel', 'redis', 'memory'] as const;
const OPTIONS = [...STORAGE_OPTIONS, 'connection', 'prefix', 'near', 'deadline', 'logger'] as const;

/**
 * The options of `createCacheHandler`. Except for `servePrerendered`, they have the same meaning as in `createCache`. The other
 * options of `createCache` do not apply, because Next.js decides on lifetimes and tags.
 */
export interface CacheHandlerOptions extends Pick<CacheOptions, (typeof OPTIONS)[number]> {
  /**
   * If true, a page that the cache lacks is served from the build as stale, while Next.js renders it again. This never applies
   * to a page that the cache knows to have been invalidated since the build. After a restart, an eviction or an outage, the
   * cache may no longer know that. Default: `false`.
   */
  readonly servePrerendered?: boolean | undefined;
}

/**
 * A class that Next.js accepts as its `cacheHandler`. Its static methods also make it a valid entry of `cacheHandlers`.
 */
export interface NextCacheHandler extends UseCacheMethods {
  new (context?: HandlerContext): PageCacheHandler;
  /** The cache behind the handler. Use it for events, statistics and metrics. */
  readonly cache: Cache;
}

const OLDEST_NEXT = 16;
const DEFAULT_DEADLINE_MS = 200;
const BUILD_OPTIONS: CacheHandlerOptions = { memory: { maxBytes: '64mb' } };
/** `createCache` validates the values. */
const anyValue: OptionRule = ['', () => true];
const rules = { ...Object.fromEntries(OPTIONS.map((name) => [name, anyValue])), servePrerendered: aBoolean };

/** The handlers of this process. They are kept in a global, because a hot reload evaluates this module again. */
const HANDLERS = Symbol.for('nuthatch.next1.handlers');
type Handlers = { readonly place: readonly unknown[]; readonly handler: NextCacheHandler }[];

/**
 * Creates a cache handler that all instances of a Next.js application share. Export it as the default of a module, and set
 * both `cacheHandler` and `cacheHandlers` to the path of that module.
 *
 * During `next build`, the handler ignores `where`, and keeps its entries in memory. If the process already has a handler
 * for the same servers and prefix, this function returns that handler.
 *
 * @param where The URL of a server, an object with options, or a function that returns one of them. The function is not
 *   called during a build, so it can create an existing Redis client.
 * @throws {ClientError} `OPTIONS` if the options are invalid, or if Next.js is older than version 16.
 * @example
 * // cache-handler.mjs
 * export default createCacheHandler({ url: process.env.CACHE_URL, prefix: 'shop:' });
 */
export function createCacheHandler(
  where: string | CacheHandlerOptions | (() => string | CacheHandlerOptions),
): NextCacheHandler {
  checkFramework('nuthatch/next', 'next', OLDEST_NEXT);
  const options = isBuilding() ? BUILD_OPTIONS : optionsOf(typeof where === 'function' ? where() : where);
  const place = [options.prefix ?? '', ...STORAGE_OPTIONS.map((name) => identityOf(options[name]))];
  const shared = globalThis as { [HANDLERS]?: Handlers };
  const handlers = (shared[HANDLERS] ?? []).filter(({ handler }) => !handler.cache.isClosed);
  const known = handlers.find((other) => other.place.every((item, i) => item === place[i]));
  if (known !== undefined) return known.handler;
  const handler = openHandler(options);
  shared[HANDLERS] = [...handlers, { place, handler }];
  return handler;
}

/** Creates a handler with a cache of its own. */
export function openHandler({ servePrerendered = false, ...options }: CacheHandlerOptions): NextCacheHandler {
  const cache = createCache({ ...options, serializer: entrySerializer, jitter: 0, earlyRefresh: false });
  const store = new EntryStore(cache, durationMs(options.deadline ?? DEFAULT_DEADLINE_MS));
  const builds = new Map<string, BuiltPages>();
  class NuthatchCacheHandler extends PageCacheHandler {
    static readonly cache = cache;

    constructor(context: HandlerContext = {}) {
      const { serverDistDir = '' } = context;
      let pages = builds.get(serverDistDir);
      if (pages === undefined) {
        if (serverDistDir !== '' && isBuilding()) labelBuild(serverDistDir);
        builds.set(serverDistDir, (pages = new BuiltPages(store, serverDistDir, servePrerendered)));
      }
      super(store, pages, context);
    }
  }
  return Object.assign(NuthatchCacheHandler, createUseCacheMethods(store));
}

function isBuilding(): boolean {
  return process.env.NEXT_PHASE === 'phase-production-build';
}

function optionsOf(where: string | CacheHandlerOptions): CacheHandlerOptions {
  // An unset environment variable is treated as a URL, so that `createCache` explains the mistake.
  const options = typeof where === 'string' || where === undefined ? { url: where } : where;
  if (typeof (options as Partial<Cache> | null)?.getOrLoad === 'function')
    throw new ClientOptionsError([
      'createCacheHandler expects a URL or options, but received a cache. It creates its own, so that next build does not connect.',
    ]);
  if (options instanceof Promise)
    throw new ClientOptionsError([
      'createCacheHandler received a promise. Await it first, or use a function that is not async.',
    ]);
  checkOptions('createCacheHandler', options, rules);
  return options;
}

/** Plain data is compared by its content, and a client or a `CacheMemory` by its identity. */
function identityOf(option: unknown): unknown {
  const isData = Array.isArray(option) || (option as object | undefined)?.constructor === Object;
  return isData ? JSON.stringify(option) : option;
}
