/**
 * Follows PostgreSQL under a tracer, changes a row, and then stays idle for a few heartbeats. It prints the values that it has
 * read, and the spans that the tracer has recorded.
 *
 *   node traced-application.cjs TRACER OPTIONS_AS_JSON APPLICATION_URL FOLLOWER_URL
 */
const { setTimeout: sleep } = require('node:timers/promises');

const [tracerName, options, applicationUrl, followerUrl] = process.argv.slice(2);
const IDLE_MS = 2_500;
const SENDERS = `SELECT application_name FROM pg_stat_activity WHERE backend_type = 'walsender' AND datname = current_database()`;
const { spans, tracer } = require('./start-tracer.cjs')(tracerName, JSON.parse(options));

async function main() {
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
  console.log(JSON.stringify({ values, senders, problems, role, spans: spans.map(({ text }) => text) }));
  await Promise.all([cache.close(), client.end()]);
}

// The follower starts inside a span, as it does if the first request of a server starts it.
if (tracer === undefined) main();
else tracer.startActiveSpan('request', main);
