import { unstable_cache } from 'next/cache';
import { query } from '../database.js';

export function cachedQuery(row) {
  return unstable_cache(query, [], { tags: [row] })(row);
}
