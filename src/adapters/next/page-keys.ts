/** Derives paths and tags from the keys and values of pages. */
import type { Value } from './page-types.js';

/** The settings of Next.js that affect the URL of a page. */
export interface UrlSettings {
  readonly basePath?: string;
  readonly trailingSlash?: boolean;
}

/** Later versions of Next.js 16 prepend the kind of a page's route, and a hash of that route, to its key. */
const ROUTE_PREFIX = /^\/route-cache\/[A-Z_]+\/[0-9a-f]{64}\/\$(?=\/)/;
const TAGS_HEADER = 'x-next-cache-tags';

export function hasRoutePrefix(key: string): boolean {
  return ROUTE_PREFIX.test(key);
}

/** Returns the path under which the build lists a page. The key of `/` is `/index`, and that of `/index` is `/index/index`. */
export function pathOf(key: string): string {
  return key.replace(ROUTE_PREFIX, '').replace(/^\/index(?=\/|$)/, '') || '/';
}

/** Returns the URL under which Next.js serves a page without redirecting. */
export function urlPathOf(path: string, { basePath = '', trailingSlash = false }: UrlSettings): string {
  // In the path of a page, only the characters that would end a segment are already escaped.
  const escaped = encodeURI(path).replace(/%25(?=2F|23|3F|25(2F|23|3F|5C))/gi, '%');
  const url = `${basePath}${escaped}`.replace(/\/$/, '');
  const isFile = /\.\w+$/.test(path);
  return url === '' || (trailingSlash && !isFile) ? `${url}/` : url;
}

/** The tag through which `res.revalidate()` invalidates a page. */
export function ownTagOf(key: string): string {
  return `_page_${key}`;
}

export function tagsOfPage(key: string, page: Value | null): string[] {
  const header = page?.headers?.[TAGS_HEADER];
  return [ownTagOf(key), ...(typeof header === 'string' && header !== '' ? header.split(',') : [])];
}
