/**
 * Writes the commands that are still waiting when the process exits or crashes, so that a delete which nobody has awaited
 * reaches the server.
 */
const flushes = new Set<() => void>();

/** Calls `flush` on the `exit` event of the process, unless it has been passed to `cancelFlushOnExit`. */
export function flushOnExit(flush: () => void): void {
  if (flushes.size === 0) process.on('exit', flushAll);
  flushes.add(flush);
}

export function cancelFlushOnExit(flush: () => void): void {
  // Test runners load a module many times, and Node.js would warn of the listeners that are left behind.
  if (flushes.delete(flush) && flushes.size === 0) process.off('exit', flushAll);
}

/** Runs the newest function first. A batch of tags passes its commands to an older connection, which then writes them. */
function flushAll(): void {
  for (const flush of [...flushes].reverse()) flush();
}
