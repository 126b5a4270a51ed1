/** This many calls at a time stay far below the number of commands that a connection allows in flight. */
const CHUNK = 256;

/** Calls `call` for any number of items, without overloading the connection. */
export async function inChunks<T, R>(items: readonly T[], call: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += CHUNK)
    results.push(...(await Promise.all(items.slice(at, at + CHUNK).map((item) => call(item)))));
  return results;
}
