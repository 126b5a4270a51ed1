/**
 * Everything that the handler uses of Next.js beyond the interface of a cache handler (see docs/internals/decisions/0051).
 *
 * Only `readPrerendered` runs on current versions. The rest makes up for what Next.js 16.0 to 16.3 lack, so later versions
 * cannot break it.
 */
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { warnOnce } from '../../engines/index.js';
import { hasRoutePrefix, type UrlSettings, urlPathOf } from './page-keys.js';
import type { CacheControl, CachedValue, CallContext, HandlerContext } from './page-types.js';

/** What a server of Next.js registers for `res.revalidate()`. */
interface RouterServer {
  readonly nextConfig?: UrlSettings & { readonly distDir?: string };
  readonly revalidate?: (request: object) => Promise<void>;
}

type FileSystemCache = new (
  context: object,
) => { get(key: string, context: CallContext): Promise<CachedValue | null> };

const EARLY_VERSION = /^16\.([0-3]\.|4\.0-)/;
const MODULES = 'next/dist/server/lib/incremental-cache';
const ROUTER_SERVERS = Symbol.for('@next/router-server-methods');

export class NextInternals {
  /** True for Next.js 16.0 to 16.3. */
  readonly isEarly: boolean;
  readonly #serverDistDir: string;
  /** The table in which an early version looks up the lifetime of a page. */
  readonly #lifetimes: Map<string, CacheControl> | undefined;

  constructor(serverDistDir: string) {
    this.#serverDistDir = resolve(serverDistDir);
    this.isEarly = EARLY_VERSION.test(this.#load<{ version: string }>('next/package.json')?.version ?? '');
    if (!this.isEarly) return;
    this.#lifetimes = this.#load<{ SharedCacheControls: { cacheControls: Map<string, CacheControl> } }>(
      `${MODULES}/shared-cache-controls.external.js`,
    )?.SharedCacheControls.cacheControls;
  }

  /** An early version ignores the lifetime that a handler returns, and only knows those of its own build and renders. */
  announceLifetime(key: string, cacheControl: CacheControl): void {
    this.#lifetimes?.set(hasRoutePrefix(key) ? key : key.replace(/\/index$/, '') || '/', cacheControl);
  }

  /** Reads a page with the default handler of Next.js, because the layout of the files differs between versions. */
  async readPrerendered(
    key: string,
    call: CallContext,
    context: HandlerContext,
  ): Promise<CachedValue | null> {
    try {
      const { default: Handler } = this.#require<{ default: FileSystemCache }>(
        `${MODULES}/file-system-cache.js`,
      );
      const readOnly = { ...context, flushToDisk: false, maxMemoryCacheSize: 0, revalidatedTags: [] };
      return await new Handler(readOnly).get(key, call);
    } catch (error) {
      warnOnce({
        code: 'NEXT_PRERENDERED',
        message:
          'nuthatch/next cannot read a page of the build, so the page is rendered despite servePrerendered.',
        detail: String(error),
      });
      return null;
    }
  }

  /** Sends a request to this process in the way of `res.revalidate()`, without a socket. It rejects if the render fails. */
  async revalidate(path: string, headers: Readonly<Record<string, unknown>>): Promise<void> {
    const servers = (globalThis as { [ROUTER_SERVERS]?: Record<string, RouterServer> })[ROUTER_SERVERS] ?? {};
    const server = Object.entries(servers).find(
      ([project, { nextConfig }]) =>
        resolve(project, nextConfig?.distDir ?? '.next', 'server') === this.#serverDistDir,
    )?.[1];
    const urlPath = urlPathOf(path, server?.nextConfig ?? {});
    // The name of the field for the headers depends on the version.
    await server?.revalidate?.({ urlPath, headers, revalidateHeaders: headers, opts: {} });
  }

  /** Loads a module of the copy of Next.js that runs the build. `Reflect.apply` keeps bundlers from rewriting the call. */
  #require<T>(name: string): T {
    return Reflect.apply(createRequire, undefined, [resolve(this.#serverDistDir, 'index.js')])(name);
  }

  #load<T>(name: string): T | undefined {
    try {
      return this.#require<T>(name);
    } catch {
      return undefined;
    }
  }
}
