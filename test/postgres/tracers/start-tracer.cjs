/** Starts a tracer with options for pg, and records its spans. */
const { subscribe } = require('node:diagnostics_channel');

/** The `text` of a span is its SQL, or its name if it has none. `root` is the name of the first span of its trace. */
const spans = [];

/** Each function returns `inSpan`, which runs work in a new span. It may also return a tracer for the spans of the cache. */
const tracers = {
  none: () => ({ inSpan: (_name, work) => work() }),

  datadog(options) {
    const datadog = require('dd-trace').init().use('pg', options);
    subscribe('dd-trace:span:finish', (span) => {
      const context = span.context();
      const tags = context.getTags();
      const text = tags['span.type'] === 'sql' ? tags['resource.name'] : context._name;
      spans.push({ text, root: context._trace.started[0].context()._name });
    });
    return { inSpan: (name, work) => datadog.trace(name, work) };
  },

  openTelemetry({ hasHooks, ...options }) {
    const { context, trace } = require('@opentelemetry/api');
    const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks');
    const { PgInstrumentation } = require('@opentelemetry/instrumentation-pg');
    const { BasicTracerProvider } = require('@opentelemetry/sdk-trace-base');
    const roots = new Map();
    const rootOf = (span) => roots.get(span.spanContext().traceId);
    const onStart = (span) => roots.set(span.spanContext().traceId, rootOf(span) ?? span.name);
    const onEnd = (span) =>
      spans.push({ text: span.attributes['db.query.text'] ?? span.name, root: rootOf(span) });
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    trace.setGlobalTracerProvider(new BasicTracerProvider({ spanProcessors: [{ onStart, onEnd }] }));
    const hook = (span) => span.setAttribute('hooked', true);
    const hooks = hasHooks && { connectionHook: hook, requestHook: hook, responseHook: hook };
    new PgInstrumentation({ ...options, ...hooks }).enable();
    const tracer = trace.getTracer('application');
    return { tracer, inSpan: (name, work) => tracer.startActiveSpan(name, work) };
  },
};

module.exports = (name, options) => ({ spans, ...tracers[name](options) });
