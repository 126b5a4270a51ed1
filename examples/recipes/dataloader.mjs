import DataLoader from 'dataloader';

/**
 * Call this once per request, because a DataLoader never forgets a value. Inside a loader of the cache, call it again instead of
 * using the DataLoader of the request. `pool` is a pool of node-postgres.
 */
export function createUserLoader(cache, pool) {
  const users = cache.part('user:', { ttl: '10m' });

  async function queryUsers(ids) {
    const { rows } = await pool.query('SELECT id, name FROM users WHERE id = ANY($1)', [ids]);
    return new Map(rows.map((row) => [String(row.id), row]));
  }

  return new DataLoader(async (ids) => {
    const keys = ids.map(String);
    try {
      return await users.getOrLoadMany(keys, queryUsers);
    } catch (error) {
      if (error.code !== 'KEYS_FAILED') throw error;
      // DataLoader rejects only the keys for which it receives an error.
      return keys.map((key, i) => error.errors.get(key) ?? error.values[i]);
    }
  });
}
