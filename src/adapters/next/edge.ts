/**
 * Replaces `nuthatch/next` in the Edge runtime, which has no sockets. Next.js bundles the cache handler into every Edge
 * function, including middleware that never uses it, so importing the real handler would break those functions.
 */

class EdgeCacheHandler {
  static readonly get = async (): Promise<undefined> => undefined;
  static readonly set = async (): Promise<void> => {};
  static readonly refreshTags = async (): Promise<void> => {};
  static readonly getExpiration = async (): Promise<number> => 0;
  static readonly updateTags = refuseInvalidation;
  readonly get = async (): Promise<null> => null;
  readonly set = EdgeCacheHandler.set;
  readonly revalidateTag = refuseInvalidation;
  readonly resetRequestCache = (): void => {};
}

/** Returns a handler that caches nothing, and that rejects invalidations instead of losing them. */
export function createCacheHandler(): typeof EdgeCacheHandler {
  return EdgeCacheHandler;
}

async function refuseInvalidation(): Promise<never> {
  throw new Error(
    "nuthatch/next cannot reach the cache from the Edge runtime, so nothing was invalidated. Use the runtime 'nodejs' for this route.",
  );
}
