/**
 * Notices when the function of `writeThrough` reads cached values. Unlike a loader, it inherits neither their keys nor their tags, so
 * a delete of those would not reach its result. That result is therefore not stored.
 *
 * The AsyncLocalStorage is enabled only while such a function is running, because in Node.js 22 and earlier it slows down every promise.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { processWide } from '../../engines/index.js';
import { openContexts } from '../limit/load-permit.js';

const writes = processWide('watchedWrites', () => ({
  context: new AsyncLocalStorage<WatchedWrite>(),
  count: 0,
}));

/** Returns the write in whose async context the caller runs, if there is one. */
export function currentWrite(): WatchedWrite | undefined {
  return writes.count === 0 ? undefined : writes.context.getStore();
}

export class WatchedWrite {
  hasReads = false;
  readonly #outer = currentWrite();

  async run<T>(write: () => T | PromiseLike<T>): Promise<T> {
    writes.count++;
    openContexts.count++;
    try {
      // The query of an ORM starts only when it is awaited, so that has to happen in the context too.
      return await writes.context.run(this, async () => await write());
    } finally {
      openContexts.count--;
      if (--writes.count === 0) writes.context.disable();
    }
  }

  noteRead(): void {
    this.hasReads = true;
    this.#outer?.noteRead();
  }
}
