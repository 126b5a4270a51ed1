/** Waits until all calls have settled, and then rejects if any of them has failed. */
export async function allOrError<T>(calls: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(calls);
  return Promise.all(calls);
}
