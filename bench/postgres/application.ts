/** The application that is measured. It uses the built package, as an installed one would be used. */
import { createRequire } from 'node:module';
import { type Cache, type CacheOptions, createCache } from 'nuthatch';
import type * as Postgres from '#src/postgres/index.js';

const { followPostgres }: typeof Postgres = createRequire(import.meta.url)('nuthatch/postgres');

export interface Connections {
  readonly cacheUrl: string;
  readonly databaseUrl: string;
  readonly near: CacheOptions['near'];
}

export interface Application {
  readonly cache: Cache;
  readonly followed: Postgres.FollowedCache;
}

/** The number of rows in the table `users`. Their IDs start at 0. */
export const USERS = 100_000;

export const SCHEMA = `
CREATE TABLE users (id integer PRIMARY KEY, name text NOT NULL, visits integer NOT NULL) WITH (fillfactor = 50);
INSERT INTO users SELECT id, 'User ' || id, 0 FROM generate_series(0, ${USERS - 1}) id;
CREATE TABLE imports (LIKE users INCLUDING ALL);
CREATE PUBLICATION nuthatch FOR TABLE users, imports;
ANALYZE`;

export async function connect({ cacheUrl, databaseUrl, near }: Connections): Promise<Application> {
  const cache = createCache({
    url: cacheUrl,
    prefix: 'shop:',
    ...(near !== undefined && { near }),
    deadline: '10s',
  });
  const followed = followPostgres(cache, { url: databaseUrl });
  await followed.ready();
  return { cache, followed };
}

/** The loader sends no query, so that only the cost of the cache is measured. */
export function loadUser(id: number): object {
  return { id, name: 'Ada Lovelace', visits: 7 };
}

export function readUser({ followed }: Application, id: number): Promise<unknown> {
  return followed.getOrLoad(`user:${id}`, () => loadUser(id), { ttl: '1d', dependsOn: { users: { id } } });
}
