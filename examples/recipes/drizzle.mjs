import { AsyncLocalStorage } from 'node:async_hooks';
import { getTableName } from 'drizzle-orm';

const tagOf = (table) => `table:${getTableName(table)}`;

export function withCache(db, cache) {
  const current = new AsyncLocalStorage();

  /** Caches the result of `query(db)` until a transaction changes one of the `tables`. */
  async function read(key, tables, query, options) {
    // A transaction sees its own uncommitted changes, so it must neither read from the cache nor fill it.
    const tx = current.getStore()?.tx;
    if (tx) return query(tx);
    return cache.getOrLoad(key, async () => query(db), { ...options, tags: tables.map(tagOf) });
  }

  /** Runs `work(tx)` in a transaction, and invalidates the `tables` after the outermost COMMIT. */
  async function transaction(tables, work, config) {
    const outer = current.getStore()?.tx ? current.getStore() : undefined;
    const changed = outer?.changed ?? new Set();
    for (const table of tables) changed.add(tagOf(table));
    let mayHaveCommitted = false;
    try {
      return await (outer?.tx ?? db).transaction(async (tx) => {
        const state = { tx, changed };
        try {
          const result = await current.run(state, async () => work(tx));
          mayHaveCommitted = true; // Even a COMMIT that fails may have taken effect.
          return result;
        } finally {
          state.tx = undefined; // Timers that `work` has started can outlive the transaction.
        }
      }, config);
    } finally {
      if (mayHaveCommitted && !outer)
        await Promise.all([...changed].map((tag) => cache.deleteByTag(tag, { allowPending: true })));
    }
  }

  return { read, transaction };
}
