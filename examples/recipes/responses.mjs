/** A request with one of these headers may get an answer that is not meant for everyone. */
const PERSONAL_HEADERS = ['authorization', 'cookie', 'range'];
/** These headers describe one transmission of a response, so they are not stored. */
const UNSTORED_HEADERS = ['content-length', 'date', 'x-cache', 'x-request-id'];

/** Returns the value for X-Cache, and either a cached `response`, or a function to `store` the new one, or neither. */
export async function lookUp(cache, { method, url, headers }, { vary = [], ...options } = {}) {
  if (!['GET', 'HEAD'].includes(method) || PERSONAL_HEADERS.some((name) => name in headers))
    return { outcome: 'BYPASS' };
  const varied = vary.map((name) => name.toLowerCase());
  const key = `response:${JSON.stringify([url, ...varied.map((name) => headers[name])])}`;
  // The answer to HEAD has no body, so it cannot fill the cache.
  const { value, ticket } =
    method === 'HEAD'
      ? { value: await cache.get(key) }
      : await cache.getOrTicket(key, { wait: '1s', ...options });
  if (value) return { outcome: 'HIT', response: { ...value, body: Buffer.from(value.body, 'base64') } };
  if (!ticket) return { outcome: 'BYPASS' };

  async function store(status, responseHeaders, readBody) {
    const body = status === 200 && isShareable(responseHeaders, varied) ? await readBody() : undefined;
    // The null lets requests bypass the cache for a second. Otherwise, they would wait for each other in vain.
    if (!body) return void ticket.set(null, { ttl: '1s', staleWhileRevalidate: 0 });
    const kept = Object.entries(responseHeaders).filter(([name]) => !UNSTORED_HEADERS.includes(name));
    ticket.set({ headers: Object.fromEntries(kept), body: body.toString('base64') });
  }
  return { outcome: 'MISS', store };
}

function isShareable(headers, varied) {
  const variesBy = `${headers.vary ?? ''}`.toLowerCase().match(/[^\s,]+/g) ?? [];
  return (
    !('set-cookie' in headers) &&
    !/private|no-store|no-cache/i.test(headers['cache-control']) &&
    !/event-stream/i.test(headers['content-type']) &&
    variesBy.every((name) => varied.includes(name))
  );
}
