import { fileURLToPath } from 'node:url';

const handler = fileURLToPath(new URL('./cache-handler.mjs', import.meta.url));

export default {
  cacheComponents: true,
  cacheHandler: handler,
  cacheHandlers: { default: handler, remote: handler },
  cacheMaxMemorySize: 0,
  // Next.js has this option since version 16.2.
  ...(process.env.WITHOUT_IMAGES ? {} : { images: { customCacheHandler: true } }),
  ...(process.env.PARTIAL_PREFETCHING ? { partialPrefetching: true } : {}),
  // The tests build a copy of this directory, whose packages are installed in its parent.
  turbopack: { root: fileURLToPath(new URL('..', import.meta.url)) },
  experimental: { cpus: 1 },
};
