/** Follows the database. It uses the built package, as an installed one would be used. */
import { createRequire } from 'node:module';
import { type CacheOptions, createCache } from 'nuthatch';
import type * as Postgres from '#src/postgres/index.js';
import type { Application } from '../postgres/application.js';

export const READER_ROLE = 'cache_reader';

export async function connect(
  cacheUrl: string,
  databaseUrl: string,
  options: Pick<CacheOptions, 'near'> = {},
): Promise<Application> {
  const { followPostgres }: typeof Postgres = createRequire(import.meta.url)('nuthatch/postgres');
  const cache = createCache({ url: cacheUrl, logger: new console.Console(process.stderr), ...options });
  const followed = followPostgres(cache, {
    url: Object.assign(new URL(databaseUrl), { username: READER_ROLE }).href,
  });
  await followed.ready();
  return { cache, followed };
}
