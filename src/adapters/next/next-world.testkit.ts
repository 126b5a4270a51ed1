/** Imitates the way in which Next.js calls its cache handlers, for tests that need no real application. */
import { text } from 'node:stream/consumers';
import type { NextCacheHandler } from './create-cache-handler.js';
import { timestamp } from './render-readings.js';
import type { UseCacheEntry } from './use-cache-handler.js';

export interface Served {
  readonly text: string;
  readonly source: 'fresh' | 'stale' | 'rendered';
}

export type Render = () => string | Promise<string>;

export function entryOf(content: string, tags: string[], startMs = timestamp()): UseCacheEntry {
  const value = new Blob([content]).stream() as ReadableStream<Uint8Array>;
  return { value, tags, timestamp: startMs, stale: 300, revalidate: 900, expire: Number.POSITIVE_INFINITY };
}

/** Calls a `'use cache'` function. A static render passes `replacesStale`. */
export async function cachedCall(
  handler: NextCacheHandler,
  key: string,
  tags: string[],
  render: Render,
  { softTags = [] as string[], replacesStale = false } = {},
): Promise<Served> {
  const entry = await handler.get(key, softTags);
  if (entry !== undefined && !(replacesStale && entry.revalidate < 0))
    return { text: await text(entry.value), source: entry.revalidate < 0 ? 'stale' : 'fresh' };
  const startMs = timestamp();
  const content = await render();
  await handler.set(key, Promise.resolve(entryOf(content, tags, startMs)));
  return { text: content, source: 'rendered' };
}

/** Requests a page. */
export async function requestPage(
  Handler: NextCacheHandler,
  key: string,
  tags: string[],
  render: Render,
  { replacesStale = false } = {},
): Promise<Served> {
  const handler = new Handler();
  const found = await handler.get(key, { kind: 'APP_PAGE' });
  if (found !== null) {
    const revalidate = found.cacheControl?.revalidate || Number.POSITIVE_INFINITY;
    const isStale = found.lastModified + revalidate * 1_000 < timestamp();
    if (!(isStale && replacesStale))
      return { text: (found.value as unknown as { html: string }).html, source: isStale ? 'stale' : 'fresh' };
  }
  const page = { kind: 'APP_PAGE', html: await render(), headers: { 'x-next-cache-tags': tags.join() } };
  await handler.set(key, page, { cacheControl: { revalidate: false } });
  return { text: page.html, source: 'rendered' };
}

/** Invalidates a tag in the way of Next.js, which notifies both handlers. */
export async function revalidate(handler: NextCacheHandler, tag: string, expire?: number): Promise<void> {
  const durations = expire === undefined ? undefined : { expire };
  await Promise.all([handler.updateTags([tag], durations), new handler().revalidateTag(tag, durations)]);
}
