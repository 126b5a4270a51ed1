/** Writes through a caching pool, prints what it reads then, and closes nothing. Its arguments are the URLs of the follower and the pool. */
import pg from 'pg';
import { CacheMemory, createCache } from '#layers/client';
import { followPostgres } from '#src/postgres/index.js';

const [url, connectionString] = process.argv.slice(2);
const followed = followPostgres(createCache({ memory: new CacheMemory() }), { url, maxLag: '1h' });
const pool = followed.track(new pg.Pool({ connectionString, allowExitOnIdle: true }), { cache: true });
await pool.query(`UPDATE users SET name = name || '!'`);
process.stdout.write((await pool.query('SELECT name FROM users')).rows[0].name);
