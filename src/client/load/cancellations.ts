/**
 * A loader often uses the AbortSignal of its caller's request, without that signal being passed to the cache. If the loader
 * is then canceled, the error says nothing about the key. Only its own caller receives it, and the others read again.
 */

/** The codes of Node.js, of undici, and of axios and got. */
const CODES: readonly unknown[] = ['ABORT_ERR', 'UND_ERR_ABORTED', 'ERR_CANCELED'];
/** Database libraries wrap the error of their driver. The limit also ends a cycle of causes. */
const MAX_CAUSES = 4;

/** A timeout is not a cancellation, because it suggests that the database is overloaded. */
export function isCancellation(error: unknown): boolean {
  try {
    const chain = [Object(error)];
    while (chain.length <= MAX_CAUSES && chain[0].cause !== undefined) chain.unshift(Object(chain[0].cause));
    if (chain.some(({ name }) => name === 'TimeoutError')) return false;
    return chain.some(({ name, code }) => name === 'AbortError' || CODES.includes(code));
  } catch {
    // A getter may throw.
    return false;
  }
}
