/** The code of an application that knows nothing of the cache. It recognizes a hit because the query sends no bytes to PostgreSQL. */

/** The results of `visit`. */
export const CACHED = 'had a hit, and read its write';
export const UNTOUCHED = 'was not tracked';

/** A CommonJS module. `visit` takes a pool or a client, and ends it. */
export const VISIT = `
const { randomUUID } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');

// A connection waits only briefly for the decision about its address, so a visit goes on until the cache has said no.
const lines = [];
const { error } = console;
console.error = (...words) => {
  lines.push(words.join(' '));
  error(...words);
};
const isRefused = ({ port, database }) =>
  lines.some((line) => line.includes('Queries are not cached') || line.includes(port + '/' + database + ' are not cached'));

async function visit(through, id = 1) {
  const isPool = 'totalCount' in through;
  const clients = isPool ? [] : [through];
  if (isPool) through.on('connect', (client) => clients.push(client));
  const sentBytes = () => clients.reduce((sum, { connection }) => sum + connection.stream.bytesWritten, 0);
  const read = async () => (await through.query('SELECT name FROM users WHERE id = $1', [id])).rows[0].name;
  try {
    if (!isPool) await through.connect();
    await read();
    for (let round = 0; round < 1000; round++) {
      if (isRefused(clients[0]) && !Object.hasOwn(clients[0], 'query')) return '${UNTOUCHED}';
      await sleep(20);
      const before = sentBytes();
      await read();
      if (sentBytes() > before) continue;
      const name = randomUUID();
      await through.query('UPDATE users SET name = $1 WHERE id = $2', [name, id]);
      return (await read()) === name ? '${CACHED}' : 'read an old row';
    }
    return 'had no hit';
  } finally {
    await through.end();
  }
}

function visitBoth({ Pool, Client }, connectionString = process.env.DATABASE_URL) {
  return Promise.all([visit(new Pool({ connectionString, max: 1 }), 1), visit(new Client({ connectionString }), 2)]);
}

module.exports = { visit, visitBoth };`;
