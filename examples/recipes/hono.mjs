import { lookUp } from './responses.mjs';

/** Returns a middleware that caches responses. */
export function cached(cache, options) {
  return async (c, next) => {
    const request = { method: c.req.method, url: c.req.url, headers: c.req.header() };
    const { outcome, response, store } = await lookUp(cache, request, options);
    if (response) return c.body(response.body, 200, { ...response.headers, 'x-cache': outcome });
    await next();
    const readBody = async () => Buffer.from(await c.res.clone().arrayBuffer());
    await store?.(c.res.status, Object.fromEntries(c.res.headers), readBody);
    c.header('x-cache', outcome);
  };
}
