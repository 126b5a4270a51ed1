import { createCacheHandler } from 'nuthatch/next';

export default createCacheHandler({
  url: process.env.CACHE_URL,
  prefix: 'blog:',
  deadline: process.env.CACHE_DEADLINE,
  servePrerendered: process.env.SERVE_PRERENDERED !== undefined,
});
