// Runs the Drizzle program in recipes/blog.mjs with and without cached queries. Run it with: npm run example:postgres
import { setTimeout as sleep } from 'node:timers/promises';
import { createCache } from 'nuthatch';
import { followPostgres } from 'nuthatch/postgres';
import { startNode } from 'nuthatch/server';
import pg from 'pg';
import { createBlog } from './recipes/blog.mjs';

// The npm script starts a temporary PostgreSQL with wal_level = logical, and passes its URL.
const url = process.env.DATABASE_URL;
const outsider = new pg.Pool({ connectionString: url });
await outsider.query(`
  CREATE TABLE authors (id int PRIMARY KEY, name text);
  CREATE TABLE posts (id int PRIMARY KEY, title text, author_id int REFERENCES authors);
  CREATE PUBLICATION nuthatch FOR TABLE authors, posts`);

const server = await startNode({ port: 0, maxMemoryBytes: 16 * 2 ** 20 });
const cache = createCache({ url: `redis://127.0.0.1:${server.port}`, deadline: '5s' });
const followed = followPostgres(cache, { url });
await followed.ready();

/** This client counts the statements that it sends to PostgreSQL, including those that the library adds. */
let statements = 0;
class Client extends pg.Client {
  query(...given) {
    statements++;
    return super.query(...given);
  }
}
const options = { connectionString: url, Client };

await show('With a plain pool', new pg.Pool(options));
await show(
  'With followed.track(pool, { cache: true })',
  followed.track(new pg.Pool(options), { cache: true }),
);

await Promise.all([outsider.end(), cache.close()]);
await server.drain();

async function show(title, pool) {
  await outsider.query(`
    TRUNCATE authors, posts;
    INSERT INTO authors VALUES (1, 'Ada'), (2, 'Hedy');
    INSERT INTO posts SELECT n, 'Post ' || n, 2 - n % 2 FROM generate_series(1, 10) n`);
  const blog = createBlog(pool);
  const viewPosts = async () => {
    statements = 0;
    for (let view = 0; view < 1000; view++) await blog.viewPost(1 + (view % 10));
    return `${statements} statements reach PostgreSQL`;
  };
  console.log(title);
  console.log(`  1000 views of 10 posts:        ${await viewPosts()}`);
  console.log(`  1000 more views:               ${await viewPosts()}`);

  await blog.renamePost(1, 'Notes');
  console.log(`  The program renames a post:    it reads "${await blog.viewPost(1)}" at once`);

  await outsider.query("UPDATE authors SET name = 'Lovelace' WHERE id = 1");
  const startMs = performance.now();
  while (!(await blog.viewPost(1)).includes('Lovelace')) await sleep(1);
  const ms = Math.ceil(performance.now() - startMs);
  console.log(`  Someone else renames Ada:      it reads "${await blog.viewPost(1)}" after ${ms} ms`);
  await pool.end();
}
