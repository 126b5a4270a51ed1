/**
 * Decides what Next.js receives for a page that the cache lacks. Usually that is a miss, but there are two other answers.
 *
 * With `servePrerendered`, it is the page from the build. That page is never stored in the cache, so the times of the
 * invalidations are checked on every request. A process that has had a newer version of the page reports a miss instead.
 * Otherwise, visitors would get nothing but the build for as long as the cache cannot store the renders.
 *
 * For some pages, Next.js answers a miss with 404 instead of rendering, because it expects the files of the build to be in the
 * cache. Those are the pages that were `notFound` during the build, and before 16.4 those with `dynamicParams = false`. The
 * handler returns an expired placeholder for them. Early versions would send even an expired entry to the browser, except in
 * a request of `res.revalidate()`. The handler therefore makes such a request, and returns its result:
 *
 *   request          get: a miss ─┐                                  ┌─ returns the page
 *   inner request                 └─ get: the placeholder ── render ── set
 *
 * The placeholder also keeps Next.js from rendering an empty fallback shell, which fails outside of a build. The shell of the
 * build is no alternative, because it contains `'use cache'` results that may have been invalidated.
 *
 * Early versions also need an inner request for a page that calls `redirect()`, because they write its location to the
 * visitor's response and read it back from there. After a miss, the visitor would get that header twice. After a stale page,
 * the response has already been sent, so the new page would get the location of the stale one, or none.
 */
import { type BuildInfo, readBuildInfo } from './build-info.js';
import type { EntryStore } from './entry-store.js';
import { NextInternals } from './next-internals.js';
import { pathOf, tagsOfPage } from './page-keys.js';
import type { CachedValue, CallContext, HandlerContext, Value } from './page-types.js';
import { RenderPauses } from './render-pauses.js';

export const REVALIDATE_HEADER = 'x-prerender-revalidate';
/** Identifies an inner request. It counts only together with the secret of the build. */
export const INNER_HEADER = 'x-nuthatch-render';
/** The pages that Next.js shows for every path that is not found. */
const NOT_FOUND_PAGES = ['/_not-found', '/404'];
/** An inner request can join a render that has already delivered its page. The next request then starts a new render. */
const INNER_ATTEMPTS = 2;

export class BuiltPages {
  readonly build: BuildInfo;
  readonly next: NextInternals;
  readonly pauses = new RenderPauses();
  readonly #store: EntryStore;
  readonly #servesPrerendered: boolean;
  /** The placeholders and prerendered pages that Next.js has received. It stores them again if their render fails. */
  readonly #substitutes = new WeakSet<Value>();
  /** The keys of the build's pages that this process has rendered or read from the cache since their last miss. */
  readonly #superseded = new Set<string>();
  /** The results of the inner requests that are in progress. */
  readonly #awaited = new Map<string, { page?: CachedValue }>();

  constructor(store: EntryStore, serverDistDir: string, servesPrerendered: boolean) {
    this.build = readBuildInfo(serverDistDir);
    this.next = new NextInternals(serverDistDir);
    this.#store = store;
    this.#servesPrerendered = servesPrerendered;
  }

  /** Returns the page from the build, unless it is known to have been invalidated or has reached its `expire` time. */
  async prerendered(key: string, call: CallContext, context: HandlerContext): Promise<CachedValue | null> {
    if (!this.#servesPrerendered) return null;
    // Next.js does not report the failure of a render after a miss. The key is added again only if the render succeeds.
    if (this.#superseded.delete(key)) return null;
    const found = await this.next.readPrerendered(key, call, context);
    if (!found?.value) return null;
    const { value } = found;
    const { startMs, expireSeconds, seededShells } = this.build;
    const path = pathOf(key);
    // The page may have been published since, and a 404 would then remove it from search engines.
    if (value.status === 404 && !NOT_FOUND_PAGES.includes(path)) return null;
    const ageMs = Date.now() - (startMs || found.lastModified);
    if (ageMs > (expireSeconds.get(path) ?? Number.POSITIVE_INFINITY) * 1_000) return null;
    const hasHiddenTags = value.postponed !== undefined && seededShells.has(path);
    if (await this.#store.isInvalidatedSince(startMs, hasHiddenTags ? 'any' : tagsOfPage(key, value)))
      return null;
    this.#substitutes.add(value);
    return this.pauses.stalePage(key, value, found.lastModified);
  }

  /** Records that this process has had a version of a page that is newer than the build. */
  supersede(key: string): void {
    if (this.#servesPrerendered && this.build.paths.has(pathOf(key))) this.#superseded.add(key);
  }

  /** True if Next.js would answer a miss of this page with 404 or 500. */
  needsPlaceholder(key: string, { kind, isFallback }: CallContext): boolean {
    const { notFoundPaths, fixedPaths, hasEmptyShell } = this.build;
    if (kind === 'PAGES') return notFoundPaths.has(pathOf(key));
    if (kind !== 'APP_PAGE') return false;
    return this.next.isEarly ? fixedPaths.has(pathOf(key)) : !isFallback && hasEmptyShell(pathOf(key));
  }

  /** True if Next.js would answer a miss of this page wrongly, unless an inner request renders it. */
  async needsInnerRequest(key: string, call: CallContext, context: HandlerContext): Promise<boolean> {
    if (!this.next.isEarly) return false;
    if (this.needsPlaceholder(key, call)) return true;
    if (call.kind !== 'APP_PAGE' || !this.build.paths.has(pathOf(key))) return false;
    return isRedirect((await this.next.readPrerendered(key, call, context))?.value);
  }

  /** True if a page that Next.js has rendered in the background may have the wrong location. */
  isDoubtfulRedirect(page: Value | null): boolean {
    return this.next.isEarly && isRedirect(page);
  }

  /** Next.js treats an entry with the time -1 as expired. */
  placeholder(kind: string): CachedValue {
    const value = { kind, html: '', pageData: {} };
    this.#substitutes.add(value);
    return { lastModified: -1, value };
  }

  /** Renders a page through an inner request. It rejects if the render fails, so that Next.js answers with 500. */
  async render(key: string): Promise<CachedValue | null> {
    const result = this.#awaited.get(key) ?? {};
    this.#awaited.set(key, result);
    try {
      for (let attempt = 0; attempt < INNER_ATTEMPTS && result.page === undefined; attempt++) {
        const headers = { [REVALIDATE_HEADER]: this.build.revalidationSecret, [INNER_HEADER]: '1' };
        await this.next.revalidate(pathOf(key), headers);
      }
    } catch (error) {
      // Next.js also rejects for some pages whose status is not 200.
      if (result.page === undefined) throw error;
    } finally {
      this.#awaited.delete(key);
    }
    return result.page ?? null;
  }

  /** Receives each page that Next.js wants to store. Returns false if the page is not the result of a render. */
  accept(key: string, page: CachedValue): boolean {
    if (page.value !== null && this.#substitutes.has(page.value)) {
      this.pauses.failed(key);
      return false;
    }
    this.supersede(key);
    const result = this.#awaited.get(key);
    if (result !== undefined) result.page = page;
    return true;
  }
}

function isRedirect(page: Value | null | undefined): boolean {
  return page?.kind === 'APP_PAGE' && (page.status === 307 || page.status === 308);
}
