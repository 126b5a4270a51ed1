import { fileURLToPath } from 'node:url';

const handler = fileURLToPath(new URL('./cache-handler.mjs', import.meta.url));
// The tests build a copy of this directory, whose packages are installed in its parent.
const root = fileURLToPath(new URL('..', import.meta.url));

export default {
  basePath: '/blog',
  cacheHandler: handler,
  cacheHandlers: { default: handler, remote: handler },
  cacheMaxMemorySize: 0,
  generateBuildId: () => 'always-the-same',
  output: 'standalone',
  outputFileTracingRoot: root,
  trailingSlash: true,
  turbopack: { root },
  experimental: { cpus: 1 },
};
