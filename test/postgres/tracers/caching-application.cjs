/**
 * Serves concurrent requests under a tracer, through a caching pool with one connection and through a single caching client. It
 * prints what they have read before and after each write, and the requests to which the tracer has attributed the queries.
 *
 *   node caching-application.cjs TRACER OPTIONS_AS_JSON APPLICATION_URL FOLLOWER_URL
 */
const { setTimeout: sleep } = require('node:timers/promises');

const [tracerName, options, connectionString, url] = process.argv.slice(2);
const { spans, inSpan } = require('./start-tracer.cjs')(tracerName, JSON.parse(options));

const IDS = [1, 2, 3];
const MAX_ROUNDS = 1_000;
const queryOf = (id) =>
  `SELECT /* user ${id} */ t.name FROM users u JOIN teams t ON t.id = u.team_id WHERE u.id = ${id}`;

async function main() {
  const { Client, Pool } = require('pg');
  const cache = require('nuthatch').createCache({ memory: { maxBytes: '16mb' }, ttl: '1h' });
  const followed = require('nuthatch/postgres').followPostgres(cache, { url, maxLag: '1m' });
  const pool = followed.track(new Pool({ connectionString, max: 1 }), { cache: true });
  const client = followed.track(new Client(connectionString), { cache: true });
  await Promise.all([followed.ready(), client.connect()]);

  const names = [];
  const readAll = (through) => {
    const read = async (id) => (await through.query(queryOf(id))).rows[0]?.name ?? null;
    return Promise.all(IDS.map((id) => inSpan(`request${id}`, () => read(id))));
  };
  const hitAll = async (through) => {
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const { served } = followed.stats().cachedQueries;
      const read = await readAll(through);
      if (followed.stats().cachedQueries.served === served + IDS.length) return read;
      await sleep(10);
    }
    return followed.stats();
  };
  for (const [through, name] of [
    [pool, 'first'],
    [client, 'second'],
  ]) {
    names.push(await hitAll(through));
    await through.query('UPDATE teams SET name = $1', [name]);
    names.push(await readAll(through));
  }
  const tracesOf = (id) => [
    ...new Set(spans.filter(({ text }) => text.includes(`/* user ${id} */`)).map(({ root }) => root)),
  ];
  // Only the analysis runs in the background, and can therefore be a trace of its own.
  const strays = spans.filter(({ text, root }) => !root.startsWith('request') && /WITH step/.test(text));
  console.log(JSON.stringify({ names, traces: IDS.map(tracesOf), strays }));
  await Promise.all([cache.close(), pool.end(), client.end()]);
}

main();
