import { measureMemory } from 'node:vm';

/**
 * Runs a full garbage collection in the background, and resolves when it has ended. An idle process never starts one by
 * itself, so it would keep its unreachable buffers.
 *
 * V8 measures memory during a collection, which it starts for an eager measurement. Unlike `gc()`, that needs no flag, and
 * is incremental, so the thread does not pause for the whole heap.
 */
export async function collectGarbage(): Promise<void> {
  try {
    await withoutWarnings(() => measureMemory({ execution: 'eager' }));
  } catch {
    // In a runtime without this function, the memory is freed by the next ordinary collection.
  }
}

/** Node.js warns that `measureMemory` is experimental, which would put a line of another format into the node's log. */
function withoutWarnings<T>(call: () => T): T {
  const { emitWarning } = process;
  process.emitWarning = () => {};
  try {
    return call();
  } finally {
    process.emitWarning = emitWarning;
  }
}
