import { lookUp } from './responses.mjs';

/** Returns the options for a route whose responses are cached. */
export function cached(cache, options) {
  const stores = new WeakMap();
  return {
    async preHandler(request, reply) {
      const { method, headers } = request;
      const url = `${request.protocol}://${request.host} ${request.url}`;
      const { outcome, response, store } = await lookUp(cache, { method, url, headers }, options);
      reply.header('x-cache', outcome);
      if (response) return reply.headers(response.headers).send(response.body);
      stores.set(request, store);
    },
    async onSend(request, reply, payload) {
      const isStream = typeof payload !== 'string' && !Buffer.isBuffer(payload);
      const readBody = () => (isStream ? undefined : Buffer.from(payload));
      await stores.get(request)?.(reply.statusCode, reply.getHeaders(), readBody);
      return payload;
    },
  };
}
