/** Reads the column `name` through a caching pool or client, and finds out from the statistics whether the cache has answered. */
import type pg from 'pg';
import type { FollowedCache } from '#src/postgres/index.js';
import { eventually } from '../harness/eventually.js';

export function cachedNames(followed: FollowedCache, through: Pick<pg.Client, 'query'>) {
  const hits = (): number => followed.stats().cachedQueries?.served ?? 0;
  const read = async (query: string | pg.QueryConfig, id: number | string): Promise<string | undefined> =>
    (await through.query(query, [id])).rows[0]?.name;
  return {
    read,
    hits,
    /** Repeats a query until the cache answers it, and returns that answer. */
    async hit(query: string | pg.QueryConfig, id: number | string): Promise<string | undefined> {
      const before = hits();
      let name: string | undefined;
      await eventually(async () => {
        name = await read(query, id);
        return hits() > before;
      }, 'the query is cached');
      return name;
    },
  };
}
