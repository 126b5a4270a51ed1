/**
 * Follows PostgreSQL under a tracer, changes a row, and then stays idle for a few heartbeats. It prints the values that it has
 * read, and the spans that the tracer has recorded.
 *
 *   node traced-application.cjs TRACER OPTIONS_AS_JSON APPLICATION_URL FOLLOWER_URL
 */
const { subscribe } = require('node:diagnostics_channel');
const { setTimeout: sleep } = require('node:timers/promises');

const [tracerName, options, applicationUrl, followerUrl] = process.argv.slice(2);
const IDLE_MS = 2_500;
const SENDERS = `SELECT application_name FROM pg_stat_activity WHERE backend_type = 'walsender' AND datname = current_database()`;
/** The SQL of each span, or its name if it has none. */
const spans = [];

/** Each function starts a tracer with options for pg. It may return a tracer for the spans of the cache. */
const tracers = {
  none() {},

  datadog(options) {
    require('dd-trace').init().use('pg', options);
    subscribe('dd-trace:span:finish', (span) => {
      const tags = span.context().getTags();
      spans.push(tags['span.type'] === 'sql' ? tags['resource.name'] : span.context()._name);
    });
  },

  openTelemetry({ hasHooks, ...options }) {
    const { context, trace } = require('@opentelemetry/api');
    const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks');
    const { PgInstrumentation } = require('@opentelemetry/instrumentation-pg');
    const { BasicTracerProvider } = require('@opentelemetry/sdk-trace-base');
    const onEnd = ({ name, attributes }) => spans.push(attributes['db.query.text'] ?? name);
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    trace.setGlobalTracerProvider(new BasicTracerProvider({ spanProcessors: [{ onStart() {}, onEnd }] }));
    const hook = (span) => span.setAttribute('hooked', true);
    const hooks = hasHooks && { connectionHook: hook, requestHook: hook, responseHook: hook };
    new PgInstrumentation({ ...options, ...hooks }).enable();
    return trace.getTracer('application');
  },
};

async function main(tracer) {
  const client = new (require('pg').Client)(applicationUrl);
  await client.connect();
  const cache = require('nuthatch').createCache({ memory: { maxBytes: '16mb' } });
  if (tracer !== undefined) require('nuthatch/metrics').openTelemetryTracing({ cache, tracer });
  const followed = require('nuthatch/postgres').followPostgres(cache, { url: followerUrl, maxLag: '1m' });
  const load = async () => (await client.query('SELECT name FROM users')).rows[0].name;
  const read = () => followed.getOrLoad('name', load, { ttl: '1h', dependsOn: { users: { id: 1 } } });

  await followed.ready();
  const values = [await read()];
  await client.query("UPDATE users SET name = 'Grace'");
  await followed.caughtUp();
  values.push(await read());
  const { rows: senders } = await client.query(SENDERS);
  await sleep(IDLE_MS);
  const { problems, role } = followed.stats();
  console.log(JSON.stringify({ values, senders, problems, role, spans }));
  await Promise.all([cache.close(), client.end()]);
}

const tracer = tracers[tracerName](JSON.parse(options));
// The follower starts inside a span, as it does if the first request of a server starts it.
if (tracer === undefined) main();
else tracer.startActiveSpan('request', () => main(tracer));
