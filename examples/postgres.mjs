// Shows a cache that follows PostgreSQL. Nothing in this file deletes a key or lists a dependency. Run it with: npm run example:postgres
import { createCache } from 'nuthatch';
import { followPostgres } from 'nuthatch/postgres';
import { startNode } from 'nuthatch/server';
import pg from 'pg';

// The npm script starts a temporary PostgreSQL with wal_level = logical, and passes its URL.
const url = process.env.DATABASE_URL;
const pool = new pg.Pool({ connectionString: url });
await pool.query(`
  CREATE TABLE teams (id int PRIMARY KEY, name text);
  CREATE TABLE users (id int PRIMARY KEY, name text, team_id int REFERENCES teams);
  INSERT INTO teams VALUES (1, 'Engines'), (2, 'Radio');
  INSERT INTO users VALUES (1, 'Ada', 1), (2, 'Hedy', 2);
  CREATE PUBLICATION nuthatch FOR TABLE users, teams`);

// Two caches with their own connections stand in for two processes.
const server = await startNode({ port: 0, maxMemoryBytes: 16 * 2 ** 20 });
const caches = [1, 2].map(() => createCache({ url: `redis://127.0.0.1:${server.port}`, deadline: '5s' }));
const processes = caches.map((cache) => followPostgres(cache, { url }));
for (const followed of processes) followed.track(pool);
await Promise.all(processes.map((followed) => followed.ready()));

let loads = 0;
function nameOf(followed, id) {
  const load = async () => {
    loads++;
    const sql = 'SELECT u.name, t.name AS team FROM users u JOIN teams t ON t.id = u.team_id WHERE u.id = $1';
    const [{ name, team }] = (await pool.query(sql, [id])).rows;
    return `${name} (${team})`;
  };
  return followed.getOrLoad(`name:${id}`, load, { ttl: '1d' });
}

async function showNames() {
  loads = 0;
  const read = (followed) => Promise.all([nameOf(followed, 1), nameOf(followed, 2)]);
  const [first, second] = await Promise.all(processes.map(read));
  console.log(`The processes read ${first.join(' and ')}, and ${second.join(' and ')}. Loads: ${loads}.`);
}

await showNames();
await showNames();

console.log("UPDATE teams SET name = 'Compilers' WHERE id = 1");
await pool.query("UPDATE teams SET name = 'Compilers' WHERE id = 1");
await processes[0].caughtUp(); // Without this call, the change would still arrive within milliseconds.
await showNames();

await Promise.all([pool.end(), ...caches.map((cache) => cache.close())]);
await server.drain();
