import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { context, SpanStatusCode, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import {
  BasicTracerProvider,
  InMemorySpanExporter,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-base';
import { afterAll, beforeAll, test } from 'vitest';
import { type Cache, createCache } from '../client/index.js';
import { type OpenTelemetryTracingOptions, openTelemetryTracing } from './index.js';

beforeAll(() => context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable()));
afterAll(() => context.disable());

/** Creates a cache that is traced by the real SDK. */
function tracedCache(options: Partial<OpenTelemetryTracingOptions> = {}) {
  const exporter = new InMemorySpanExporter();
  const provider = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
  const tracer = provider.getTracer('nuthatch');
  const cache = createCache({ memory: { maxBytes: '1mb' }, prefix: 'shop:', near: { maxBytes: '1mb' } });
  const stop = openTelemetryTracing({ cache, tracer, ...options });
  return { cache, tracer, stop, spans: () => exporter.getFinishedSpans() };
}

test("a read's span is a child of the request, the parent of the loader's work, and shows the outcome", async () => {
  const { cache, tracer, spans } = tracedCache();
  const users = cache.part('user:', { name: 'users' });
  await tracer.startActiveSpan('request', async (span) => {
    await users.getOrLoad('ada@example.com', async () => {
      await undefined;
      tracer.startSpan('query').end();
      return 1;
    });
    span.end();
  });
  const [query, read, request] = spans();
  assert.deepEqual([query.name, read.name], ['query', 'cache.getOrLoad users']);
  assert.equal(query.parentSpanContext?.spanId, read.spanContext().spanId);
  assert.equal(read.parentSpanContext?.spanId, request.spanContext().spanId);
  assert.deepEqual(read.attributes, {
    'nuthatch.cache.name': 'shop:',
    'nuthatch.cache.operation': 'getOrLoad',
    'nuthatch.cache.part': 'users',
    'nuthatch.cache.outcome': 'load',
  });
  await cache.settled();
  await users.get('ada@example.com');
  assert.equal(spans()[3].attributes['nuthatch.cache.outcome'], 'near');
});

test('a batch has one span, which counts its outcomes and lists only its first keys', async () => {
  const { cache, tracer, spans } = tracedCache({ includeKeys: true, name: 'shop' });
  await cache.set('0', 'cached');
  const ids = Array.from({ length: 50 }, (_, id) => id);
  await (cache as Cache<unknown, number>).getOrLoadMany(ids, () => {
    tracer.startSpan('query').end();
    return {};
  });
  const [query, batch] = spans();
  assert.equal(query.parentSpanContext?.spanId, batch.spanContext().spanId);
  assert.deepEqual(batch.attributes, {
    'nuthatch.cache.name': 'shop',
    'nuthatch.cache.operation': 'getOrLoadMany',
    'nuthatch.cache.keys': ids.slice(0, 20).map((id) => `shop:${id}`),
    'nuthatch.cache.outcome': 'load',
    'nuthatch.cache.outcomes.hit': 1,
    'nuthatch.cache.outcomes.load': 49,
  });
});

test('a failed read has the type of its error, and the message only together with the keys', async () => {
  for (const includeKeys of [false, true]) {
    const { cache, spans } = tracedCache({ includeKeys });
    const error = new RangeError('No user ada@example.com');
    await assert.rejects(
      cache.getOrLoad('k', () => Promise.reject(error)),
      error,
    );
    await assert.rejects(cache.get(Symbol() as never), { code: 'ARGUMENT' });
    assert.deepEqual(
      spans().map(({ attributes }) => attributes['error.type']),
      ['RangeError', 'ARGUMENT'],
    );
    assert.deepEqual(spans()[0].status, {
      code: SpanStatusCode.ERROR,
      ...(includeKeys && { message: error.message }),
    });
  }
});

test('a second call replaces the first, other caches are not traced, and tracing can be stopped', async () => {
  const { cache, tracer, stop: stopFirst, spans } = tracedCache();
  const stop = openTelemetryTracing({ cache, tracer, name: 'second' });
  stopFirst();
  await cache.get('k');
  await createCache({ memory: { maxBytes: '1mb' } }).get('k');
  stop();
  await cache.get('k');
  assert.deepEqual(
    spans().map(({ attributes }) => attributes['nuthatch.cache.name']),
    ['second'],
  );
});

test('traces a cache that another copy of the package has created', async () => {
  const other = createRequire(import.meta.url)('../commonjs/client.js') as {
    createCache: typeof createCache;
  };
  assert.notEqual(other.createCache, createCache);
  const cache = other.createCache({ memory: { maxBytes: '1mb' } });
  const { spans } = tracedCache({ cache });
  await cache.get('k');
  assert.deepEqual(
    spans().map(({ name }) => name),
    ['cache.get'],
  );
});

test('a tracer without an SDK works, and wrong options are refused with a remedy', async () => {
  const { cache } = tracedCache({ tracer: trace.getTracer('nuthatch') });
  assert.equal(await cache.getOrLoad('k', () => 1), 1);
  assert.throws(() => tracedCache({ tracer: trace as never }), {
    code: 'OPTIONS',
    message: /tracer must be a Tracer from @opentelemetry\/api/,
  });
  assert.throws(() => tracedCache({ includeKeys: 'false' as never }), {
    message: /includeKeys must be a boolean/,
  });
});
