/** Follows the database. It uses the built package, as an installed one would be used. */
import { createRequire } from 'node:module';
import type * as Client from 'nuthatch';
import type * as Postgres from '#src/postgres/index.js';
import type { Application } from '../postgres/application.js';

export const READER_ROLE = 'cache_reader';

/** @param build A file from which the package is resolved. */
export async function connect(
  cacheUrl: string,
  databaseUrl: string,
  build = import.meta.url,
): Promise<Application> {
  const require = createRequire(build);
  const { createCache }: typeof Client = require('nuthatch');
  const { followPostgres }: typeof Postgres = require('nuthatch/postgres');
  const cache = createCache({ url: cacheUrl, logger: new console.Console(process.stderr) });
  const followed = followPostgres(cache, {
    url: Object.assign(new URL(databaseUrl), { username: READER_ROLE }).href,
  });
  await followed.ready();
  return { cache, followed };
}
