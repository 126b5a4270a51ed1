const CHUNK = 256;

/**
 * Calls `call` for any number of items, CHUNK at a time. Like the window of a batch, this bounds the values in flight, and keeps
 * the last reads of a long list from giving up in the queue of the connection.
 */
export async function inChunks<T, R>(items: readonly T[], call: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += CHUNK)
    results.push(...(await Promise.all(items.slice(at, at + CHUNK).map((item) => call(item)))));
  return results;
}
