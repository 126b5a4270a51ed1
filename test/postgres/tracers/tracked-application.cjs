/**
 * Serves concurrent requests under a tracer, each of which reads a join through a pool with one connection. It prints what was
 * loaded, and the request to which the tracer has attributed each of the application's queries.
 *
 *   node tracked-application.cjs TRACER OPTIONS_AS_JSON APPLICATION_URL FOLLOWER_URL
 */
const [tracerName, options, connectionString, url] = process.argv.slice(2);
const { spans, inSpan } = require('./start-tracer.cjs')(tracerName, JSON.parse(options));

const IDS = [1, 2, 3];
const queryOf = (id) =>
  `SELECT /* user ${id} */ t.name FROM users u JOIN teams t ON t.id = u.team_id WHERE u.id = ${id}`;

async function main() {
  const cache = require('nuthatch').createCache({ memory: { maxBytes: '16mb' }, ttl: '1h' });
  const followed = require('nuthatch/postgres').followPostgres(cache, { url, maxLag: '1m' });
  const pool = followed.track(new (require('pg').Pool)({ connectionString, max: 1 }));
  let trees = 0;
  // The tracker hides its notices from listeners.
  pool.on('connect', ({ connection }) => {
    const emit = connection.emit.bind(connection);
    connection.emit = (event, message) => {
      if (event === 'notice' && message.detail?.includes('team_id')) trees++;
      return emit(event, message);
    };
  });
  const readAll = async () => {
    const loaded = [];
    const load = async (id) => loaded.push((await pool.query(queryOf(id))).rows[0]?.name);
    await followed.caughtUp();
    await Promise.all(IDS.map((id) => inSpan(`request${id}`, () => followed.getOrLoad(id, () => load(id)))));
    return loaded;
  };

  await followed.ready();
  // On a busy machine, the first values may be brief, because their analysis is late.
  for (let round = 0; round < 50; round++) if ((await readAll()).length === 0) break;
  await pool.query('UPDATE users SET team_id = 2 WHERE id = 1');
  const afterMove = await readAll();
  await pool.query("UPDATE teams SET name = 'new'; INSERT INTO teams VALUES (3, 'new')");
  const afterRename = await readAll();
  const tracesOf = (id) => [
    ...new Set(spans.filter(({ text }) => text.includes(`/* user ${id} */`)).map(({ root }) => root)),
  ];
  const strays = spans.filter(
    ({ text, root }) => !root.startsWith('request') && /ROLLBACK|SELECT|SET LOCAL/.test(text),
  );
  console.log(JSON.stringify({ afterMove, afterRename, trees, traces: IDS.map(tracesOf), strays }));
  await Promise.all([cache.close(), pool.end()]);
}

main();
