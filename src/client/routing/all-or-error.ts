/** Waits for all calls, and then rejects if one has failed. */
export async function allOrError<T>(calls: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(calls);
  return Promise.all(calls);
}
